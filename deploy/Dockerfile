# The image of every role: the binary, its shared libraries and the public certificate authorities. It has no shell.
# `make dist` builds it from this file, too: `deploy/image archive` replaces the first stage with a binary that is built already.
FROM rust:1.100-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends libclang1-14 libclang-common-14-dev
COPY --from=node:26-bookworm-slim /usr/local/ /usr/local/
WORKDIR /src
COPY . .
# The commit, which the build can't read from the context: --build-arg RINGWOOD_REVISION=$(git rev-parse HEAD).
ARG RINGWOOD_REVISION
RUN cargo build --release --locked --package ringwood-cli && deploy/image files target/release/ringwood /image

FROM scratch
COPY --from=build /image/system/ /
# Docker gives a new volume the owner of the folder on which it is mounted.
COPY --from=build --chown=10001:10001 /image/volumes/ /
# Kubernetes can check `runAsNonRoot` only for a number.
USER 10001:10001
VOLUME /data
ENV PATH=/usr/local/bin:/usr/bin RINGWOOD_STORAGE_PATH=/data
EXPOSE 9090 9095
ENTRYPOINT ["/usr/bin/ringwood"]
