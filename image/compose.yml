# docker compose -f image/compose.yml up
services:
  etcd:
    build: { context: .., dockerfile: image/Dockerfile }
    # The host name that is advertised to clients.
    hostname: etcd
    ports: ["127.0.0.1:2379:2379"]
    volumes: [etcd:/data]
volumes:
  etcd:
