# The job queue on Node 24. The image has no shell and runs as a non-root user (65532).
# Build it from the repository root:
#
#   docker build --file examples/jobs/Dockerfile --tag jobs:1 .

FROM node:24.24.0-trixie-slim AS build
# Builds the two packages. A project of your own installs them from npm instead.
WORKDIR /source
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY . .
RUN node scripts/npm/main.ts ../dist
WORKDIR /app
RUN echo '{ "type": "module" }' > package.json && mkdir ../data
RUN npm install --install-links --ignore-scripts ../dist/raft ../dist/flaredb drizzle-orm@0.45.4 aws4fetch@1.0.20
COPY examples/jobs jobs

FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /app /app
COPY --from=build --chown=65532:65532 /data /data
VOLUME /data
EXPOSE 7000 8000
ENTRYPOINT ["node", "/app/jobs/main.ts"]
