# Redis and its sentinel. They share a container, so that a fault affects both, as it does in KataKV.
services:
  redis:
    image: localhost/official
    pull_policy: never
    command: [sh, -c, "redis-server sentinel.conf --sentinel & exec redis-server redis.conf"]
    network_mode: host
    volumes: [".:/data"]
