# FlareDB on Node 24. The image has no shell and runs as a non-root user (65532).
# Build it from the repository root:
#
#   docker build --file packaging/Dockerfile --tag flaredb:0.1.0 .
#   docker run --volume flaredb:/data --publish 127.0.0.1:2379:2379 flaredb:0.1.0 start \
#     --data-dir /data/flaredb --listen-client-urls http://0.0.0.0:2379 \
#     --advertise-client-urls http://127.0.0.1:2379

FROM node:24.24.0-trixie-slim AS build
WORKDIR /source
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY . .
RUN node scripts/npm/main.ts ../dist
# Backups to S3 need aws4fetch, which is optional and would be pruned.
RUN cp -r node_modules/aws4fetch .. && npm prune --omit=dev --ignore-scripts && cp -r ../aws4fetch node_modules/
RUN mv ../dist/flaredb .. && mv node_modules ../flaredb/
RUN mkdir ../data ../flaredb/node_modules/@flaredb && mv ../dist/raft ../flaredb/node_modules/@flaredb/

FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=build /usr/local/bin/node /usr/local/bin/node
COPY --from=build /flaredb /flaredb
COPY --from=build --chown=65532:65532 /data /data
VOLUME /data
EXPOSE 2379 2380
ENTRYPOINT ["node", "/flaredb/src/server/cli/main.js"]
CMD ["--help"]
