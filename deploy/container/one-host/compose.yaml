x-node: &node
  image: katakv-redis
  pull_policy: never
  entrypoint: katakv-member  # keeps Redis's image from starting here as three separate servers
  command: redis-server --appendonly yes --requirepass "${REDIS_PASSWORD:?}"
  restart: unless-stopped
  environment:
    KATAKV_PEERS: redis-1,redis-2,redis-3
    KATAKV_CLUSTER_SECRET: ${KATAKV_CLUSTER_SECRET:?}

services:
  redis:  # your ports and container_name stay here
    <<: *node
    depends_on: [redis-2, redis-3]  # what depends on redis then starts after all three, and stops before them
    volumes: ["./redis:/data"]      # your existing volume
    networks: { default: { aliases: [redis-1] } }
  redis-2:
    <<: *node
    volumes: ["./redis-2:/data"]
    networks: { default: { aliases: [redis] } }
  redis-3:
    <<: *node
    volumes: ["./redis-3:/data"]
    networks: { default: { aliases: [redis] } }
