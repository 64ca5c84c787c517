# An image with kvorum as a drop-in replacement for etcd: docker build -f image/Dockerfile -t kvorum .
ARG BASE=node:22-slim

FROM ${BASE} AS build
WORKDIR /opt/kvorum
COPY . .
# npm ci also runs the build. Files that the package does not ship are removed. .npmrc would keep the devDependencies.
RUN npm ci --no-audit --no-fund && rm .npmrc && npm prune --omit=dev --ignore-scripts \
  && rm -rf src test bench scripts workers docs image dist/types

FROM ${BASE}
COPY --from=build /opt/kvorum /opt/kvorum
COPY --chmod=755 image/etcd /usr/local/bin/etcd
# etcd's image runs as root, so its users name any data directory. These are the usual ones.
RUN ln -s /opt/kvorum/dist/lib/src/cli/main.js /usr/local/bin/kvorum \
  && ln -s /opt/kvorum/dist/lib/src/cli/kvorum-etcd.js /usr/local/bin/kvorum-etcd \
  && install -d -m 700 -o 1000 -g 1000 /data /data.etcd /etcd-data /var/lib/etcd /var/lib/etcd/default.etcd
USER 1000:1000
WORKDIR /data
VOLUME /data
EXPOSE 2379
HEALTHCHECK --interval=5s --timeout=5s --start-period=30s \
  CMD ["node", "-e", "http.get('http://127.0.0.1:2379/health', { agent: new http.Agent() }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1)).on('error', () => process.exit(1))"]
CMD ["etcd"]
