# One node of KataKV: the static binary and the public CA certificates. `make image` builds it from the folder that deploy/stage-image fills.
FROM scratch
ARG TARGETARCH
# katakv, and a link to it named redis-cli, for health checks.
COPY linux-${TARGETARCH} /usr/bin
# For HTTPS to an object store.
COPY ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# Empty, and with the rights that a volume takes over.
COPY --chown=65532:65532 data /data
USER 65532:65532
VOLUME /data
# The only writable directory. Backups, exports, progress files and scratch directories go here by default.
WORKDIR /data
# Without cluster settings or a cluster's data, the node runs as with --single. Otherwise all ports listen on 0.0.0.0.
ENV PATH=/usr/bin \
    XDG_CACHE_HOME=/data \
    KATAKV_DATA=/data \
    KATAKV_IN_IMAGE=true
EXPOSE 6379 7100 7200 7300 7400
# The log is read before the first answer.
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m --retries=6 CMD ["katakv", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["katakv"]
CMD ["serve"]
