# One node of KataKV: the static binary and the public CA certificates. `make image` builds it from the folder that deploy/stage-image fills.
FROM scratch
COPY katakv /usr/bin/katakv
# For HTTPS to an object store.
COPY ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# Empty, and with the rights that a volume takes over.
COPY --chown=65532:65532 data /data
USER 65532:65532
VOLUME /data
ENV PATH=/usr/bin \
    KATAKV_DATA=/data \
    KATAKV_PEER_LISTEN=0.0.0.0:7100 \
    KATAKV_CLUSTER_LISTEN=0.0.0.0:7200 \
    KATAKV_PLAIN_LISTEN=0.0.0.0:7300 \
    KATAKV_HTTP_LISTEN=0.0.0.0:7400
EXPOSE 7100 7200 7300 7400
# The log is read before the first answer.
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m --retries=6 CMD ["katakv", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["katakv"]
CMD ["serve"]
