# Replaces the Redis service in the application's Compose file. The file .env sets HOST_1, HOST_2 and HOST_3.
# See docs/getting-started/failover.md.
services:
  redis:
    image: haproxy:lts
    restart: unless-stopped
    stop_signal: SIGTERM  # the image's own signal waits for all clients to disconnect
    environment:
      HOST_1: ${HOST_1:?}
      HOST_2: ${HOST_2:?}
      HOST_3: ${HOST_3:?}
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
