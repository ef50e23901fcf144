# The web service of demo/examples. In the repository's folder:
#   docker build -f packaging/kubernetes/Dockerfile -t registry.example/web-service:1 .
FROM debian:12 AS build
COPY . /source
WORKDIR /source
RUN tools/deps && \
    meson setup /build --buildtype=release -Ddemo=enabled -Ddefault_library=static && \
    ninja -C /build demo/examples/web_service

FROM debian:12-slim
RUN apt-get update && \
    apt-get install -y --no-install-recommends \
      libcapnp-0.9.2 libmicrohttpd12 libsqlite3-0 libssl3 libuv1 libxxhash0 libzstd1 && \
    rm -rf /var/lib/apt/lists/*
COPY --from=build /build/demo/examples/web_service /usr/local/bin/
USER nobody
EXPOSE 8080 7400
ENTRYPOINT ["web_service"]
