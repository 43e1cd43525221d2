# Three nodes on one machine, to try KataKV in containers: docker compose -f deploy/container/compose.yaml up
# On this machine: redis-cli -p 7301, http://127.0.0.1:7401 for the console.

x-node: &node
  image: katakv
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g
  ulimits:
    nofile: 65536

x-settings: &settings
  # The nodes are reached within the network of this file, and through the ports that are published on loopback below.
  KATAKV_INSECURE_LISTEN: "true"
  # Optional, from your environment or from the file .env.
  KATAKV_PASSWORD: ${KATAKV_PASSWORD:-}

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      KATAKV_ADVERTISE_PEER: n1:7100
      KATAKV_ADVERTISE_CLUSTER: n1:7200
      KATAKV_ADVERTISE_PLAIN: n1:7300
      KATAKV_ADVERTISE_HTTP: n1:7400
    volumes: ["n1:/data"]
    ports: ["127.0.0.1:7301:7300", "127.0.0.1:7401:7400"]
  n2:
    <<: *node
    environment:
      <<: *settings
      KATAKV_ADVERTISE_PEER: n2:7100
      KATAKV_ADVERTISE_CLUSTER: n2:7200
      KATAKV_ADVERTISE_PLAIN: n2:7300
      KATAKV_ADVERTISE_HTTP: n2:7400
    volumes: ["n2:/data"]
    ports: ["127.0.0.1:7302:7300", "127.0.0.1:7402:7400"]
  n3:
    <<: *node
    environment:
      <<: *settings
      KATAKV_ADVERTISE_PEER: n3:7100
      KATAKV_ADVERTISE_CLUSTER: n3:7200
      KATAKV_ADVERTISE_PLAIN: n3:7300
      KATAKV_ADVERTISE_HTTP: n3:7400
    volumes: ["n3:/data"]
    ports: ["127.0.0.1:7303:7300", "127.0.0.1:7403:7400"]

  # Makes one cluster of them the first time, and finds it there later.
  create:
    image: katakv
    command: [cluster, create, --yes, --shards, auto, --peers, "n1:7100,n2:7100,n3:7100"]
    environment: *settings
    healthcheck: { disable: true }
    restart: on-failure
    depends_on:
      n1: { condition: service_healthy }
      n2: { condition: service_healthy }
      n3: { condition: service_healthy }

volumes:
  n1:
  n2:
  n3:
