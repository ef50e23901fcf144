# The image of geolru-server. In the repository's folder:
#   docker build -f packaging/kubernetes/Dockerfile -t registry.example/geolru-server:0.10.0 .
FROM debian:12 AS build
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY . /source
WORKDIR /source
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libc6-dev && \
    tools/get-compilers /opt/compilers && export PATH=/opt/compilers/bin:$PATH && \
    tools/deps server && \
    meson setup /build --buildtype=release -Ddefault_library=static -Dserver=enabled -Dcompression=enabled \
      -Ddemo=disabled -Dtests=disabled -Dpython=disabled && \
    ninja -C /build -j "$(nproc)" server/geolru-server

FROM debian:12-slim
RUN apt-get update && \
    apt-get install -y --no-install-recommends \
      libcapnp-0.9.2 liblua5.4-0 libmicrohttpd12 libssl3 libtomlplusplus3 libuv1 libxxhash0 libzstd1 && \
    rm -rf /var/lib/apt/lists/*
COPY --from=build /build/server/geolru-server /usr/local/bin/
# Kubernetes can verify runAsNonRoot only for a numeric user.
USER 65534:65534
EXPOSE 6379 7400 9121
ENTRYPOINT ["geolru-server"]
