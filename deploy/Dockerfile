# docker buildx build -f deploy/Dockerfile --platform linux/amd64,linux/arm64 -t REGISTRY/windlass:0.1.0 --push .
#
# hack/image builds the same image without Docker: it runs hack/lib/image-files itself, and then only the last stage.
FROM --platform=$BUILDPLATFORM golang:1.26-bookworm AS go

FROM --platform=$BUILDPLATFORM rust:1.95-bookworm AS build
COPY --from=go /usr/local/go /usr/local/go
ENV PATH=/usr/local/go/bin:$PATH
ARG TARGETARCH
RUN cpu=$(echo "$TARGETARCH" | sed 's/amd64/x86-64/; s/arm64/aarch64/') \
 && apt-get update \
 && apt-get install -y --no-install-recommends "gcc-$cpu-linux-gnu" "libc6-dev-$TARGETARCH-cross"
WORKDIR /src
COPY . .
ARG WINDLASS_PROFILE
RUN hack/lib/image-files "$TARGETARCH" /files

FROM scratch AS files
COPY --from=build /files /

FROM scratch
ARG VERSION=0.1.0
ARG REVISION
LABEL org.opencontainers.image.title=windlass \
      org.opencontainers.image.description="A hub that places Kubernetes resources on a fleet of clusters" \
      org.opencontainers.image.licenses=Apache-2.0 \
      org.opencontainers.image.version=$VERSION \
      org.opencontainers.image.revision=$REVISION \
      dev.windlass.sbom=/usr/share/windlass/sbom.cdx.json
COPY --from=files / /
ENV PATH=/usr/local/bin
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/windlass"]
