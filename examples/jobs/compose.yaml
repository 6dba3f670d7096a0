# Three replicas of the job queue on one machine, with HTTP on ports 8000 to 8002:
#
#   docker compose --file examples/jobs/compose.yaml up --build --detach
#
# The replicas then wait. Create the cluster once, and never from a service that could run again:
#
#   docker compose --file examples/jobs/compose.yaml exec jobs-0 \
#     node /app/node_modules/flaredb/src/server/cli/main.js init http://jobs-0:7000
#
# Peer traffic has no TLS and stays on the project's network. kubernetes.yaml uses certificates.
name: jobs

x-replica: &replica
  build: { context: ../.., dockerfile: examples/jobs/Dockerfile }
  restart: unless-stopped
  entrypoint:
    - node
    - /app/jobs/main.ts
    - --peers=jobs-0=jobs-0:7000,jobs-1=jobs-1:7000,jobs-2=jobs-2:7000
    - --data=/data/jobs
    - --listen=0.0.0.0:7000
    - --insecure
    - --http=0.0.0.0:8000
    - --admin=127.0.0.1:9000

services:
  jobs-0:
    <<: *replica
    command: [--name=jobs-0]
    ports: ["127.0.0.1:8000:8000"]
    volumes: ["jobs-0:/data"]
  jobs-1:
    <<: *replica
    command: [--name=jobs-1]
    ports: ["127.0.0.1:8001:8000"]
    volumes: ["jobs-1:/data"]
  jobs-2:
    <<: *replica
    command: [--name=jobs-2]
    ports: ["127.0.0.1:8002:8000"]
    volumes: ["jobs-2:/data"]

volumes: { jobs-0: {}, jobs-1: {}, jobs-2: {} }
