# Additions to the one-host example: an application that still writes while it stops, and reaches the nodes by the
# container_name of the first.
services:
  app:
    image: katakv-redis
    pull_policy: never
    depends_on: [redis]
    environment:
      REDISCLI_AUTH: secret
    command:
      - sh
      - -c
      - |
        write() { redis-cli -e -h shop-redis-1 SET application "$$1"; }
        drain() {
          for i in $$(seq 50); do write draining || exit 1; done
          write drained || exit 1
          exit 0
        }
        trap drain TERM
        until write started; do sleep 0.1; done
        sleep infinity &
        wait
  redis:
    container_name: shop-redis-1
    ports: ["6379:6379"]
  redis-2:
    ports: ["6380:6379"]
    networks: { default: { aliases: [redis, shop-redis-1] } }
  redis-3:
    ports: ["6381:6379"]
    networks: { default: { aliases: [redis, shop-redis-1] } }
