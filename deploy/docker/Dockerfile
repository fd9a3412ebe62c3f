# A minimal image of about 25 MB. It has no shell and runs as a non-root user.
#
#   docker build -f deploy/docker/Dockerfile -t cached .
#   docker run -p 6379:6379 -e CACHED_REQUIREPASS=secret cached
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -pgo=cmd/cached/cpu.pgo -ldflags='-s -w' -o /out/cached ./cmd/cached \
 && mkdir -m 0755 /out/root && mkdir -m 1777 /out/root/tmp && mkdir -m 0770 /out/root/data && chown 65532:0 /out/root/data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/cached /usr/bin/cached
# Group 0 may write /data, because an arbitrary user ID runs in that group.
COPY --from=build /out/root/ /
COPY LICENSE /
USER 65532:65532
WORKDIR /data
# As a volume, /tmp stays writable with a read-only root, and its files take no memory.
VOLUME ["/data", "/tmp"]
# Listen on all IPv4 and IPv6 addresses; the published ports control access. cached requires a
# password for this, so set CACHED_REQUIREPASS or CACHED_REQUIREPASS_FILE.
ENV CACHED_BIND="0.0.0.0 -::" CACHED_DIR=/data
EXPOSE 6379 7379 8379 9121 16379
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/usr/bin/cached", "healthcheck", "--running"]
ENTRYPOINT ["/usr/bin/cached"]
