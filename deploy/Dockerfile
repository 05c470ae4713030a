# docker build -f deploy/Dockerfile -t REGISTRY/windlass:VERSION .
FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --release --locked --package windlass-windlass

# Helm renders the charts of Addons. The version matches hack/fleetctl/tools.go.
FROM golang:1.26-bookworm AS helm
ENV CGO_ENABLED=0
WORKDIR /src
RUN go mod init windlass.dev/build \
 && go get -tool helm.sh/helm/v3/cmd/helm@v3.22.0 \
 && go build -o /helm -ldflags "-s -w -X helm.sh/helm/v3/internal/version.version=v3.22.0 \
      -X helm.sh/helm/v3/pkg/chartutil.k8sVersionMajor=1 -X helm.sh/helm/v3/pkg/chartutil.k8sVersionMinor=37" \
      helm.sh/helm/v3/cmd/helm

FROM gcr.io/distroless/cc-debian12:nonroot
COPY --from=build /src/target/release/windlass /usr/local/bin/windlass
COPY --from=helm /helm /usr/local/bin/helm
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/windlass"]
