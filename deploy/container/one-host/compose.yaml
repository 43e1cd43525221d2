services:
  redis: &node
    image: katakv-redis
    pull_policy: never
    command: redis-server --appendonly yes --requirepass secret
    restart: unless-stopped
    environment:
      KATAKV_PEERS: redis-1,redis-2,redis-3
      KATAKV_CLUSTER_SECRET: ${KATAKV_CLUSTER_SECRET:?}
    volumes: ["./redis:/data"]  # your existing volume
    networks: { default: { aliases: [redis-1] } }
  redis-2:
    <<: *node
    volumes: ["./redis-2:/data"]
    networks: { default: { aliases: [redis] } }
  redis-3:
    <<: *node
    volumes: ["./redis-3:/data"]
    networks: { default: { aliases: [redis] } }
