# A small image with Klamm, configured like Kafka's own: docs/operate/containers.md.
#
#     docker build -t klamm .
#     docker run -p 127.0.0.1:9092:9092 klamm

FROM docker.io/library/rust:1.95-slim-bookworm AS build
# jemalloc is built with make.
RUN apt-get update && apt-get install -y --no-install-recommends make
COPY . /klamm
WORKDIR /klamm
# For `klamm --version`: docker build --build-arg KLAMM_COMMIT=$(git rev-parse --short=12 HEAD)
ARG KLAMM_COMMIT
# Without the feature `laboratory`, there is no simulator and no injected bug.
RUN cargo build --release --locked -p klamm --no-default-features --features jemalloc,services \
    && image/root target/release/klamm /image

FROM scratch
COPY --from=build /image /
ENV PATH=/usr/bin:/bin:/opt/kafka/bin \
    KLAMM_HEALTH_SOCKET=/dev/shm/klamm-health \
    KAFKA_LOG_DIRS=/var/lib/klamm
USER 1000:1000
WORKDIR /var/lib/klamm
VOLUME /var/lib/klamm
EXPOSE 9092
HEALTHCHECK --interval=10s --timeout=10s --start-period=30s CMD ["klamm", "serve", "--health"]
ENTRYPOINT ["/usr/bin/entrypoint"]
CMD ["serve", "--config-from-env"]
