# Runs on each of three hosts. The file .env sets HOST_1, HOST_2, HOST_3, REDIS_PASSWORD and KATAKV_CLUSTER_SECRET.
# See docs/getting-started/failover.md.
services:
  redis:
    image: katakv-redis
    pull_policy: never
    entrypoint: katakv-member  # keeps Redis's image from starting here as three separate servers
    command: redis-server --appendonly yes --requirepass "${REDIS_PASSWORD:?}"
    restart: unless-stopped
    network_mode: host  # port 6379 for clients, and 7100 for the other nodes
    environment:
      KATAKV_PEERS: ${HOST_1:?},${HOST_2:?},${HOST_3:?}
      KATAKV_CLUSTER_SECRET: ${KATAKV_CLUSTER_SECRET:?}
    volumes: ["./redis:/data"]
