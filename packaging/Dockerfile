# syntax=docker/dockerfile:1

# The images of the server and of the client. From the root of the repository:
#
#	docker build --file packaging/Dockerfile --tag caddylock:local .
#	docker build --file packaging/Dockerfile --tag caddylock-client:local --target client .

# Go cross-compiles, and only these first two stages run programs. So --platform needs no emulator.
FROM --platform=$BUILDPLATFORM golang:1 AS build-client
ARG TARGETARCH
# TOOLCHAIN can name an exact Go release, in the format of GOTOOLCHAIN.
ARG TOOLCHAIN=auto
# The base image sets GOTOOLCHAIN to "local", which would keep xcaddy.sh from fetching a newer Go.
ENV GOTOOLCHAIN=$TOOLCHAIN CGO_ENABLED=0 GOARCH=$TARGETARCH
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
	go build -trimpath -tags nethttpomithttp2 -ldflags='-s -w' -o /caddylock ./client/cmd/caddylock && \
	packaging/licenses.sh /client-licenses ./client/cmd/caddylock

FROM build-client AS build
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
	./xcaddy.sh && packaging/licenses.sh /licenses && mkdir /data

# Jobs need a shell to run under the lock, and init containers need cp to pass the binary on.
FROM alpine:3 AS client
COPY --from=build-client /caddylock /usr/bin/caddylock
COPY --from=build-client /client-licenses /usr/share/doc/caddylock
USER 65532:65532
ENTRYPOINT ["/usr/bin/caddylock"]
CMD ["--help"]

# The server comes last, so that it is the default target.
# This base has public CA certificates, time zones and the user nonroot, but no programs.
FROM gcr.io/distroless/static-debian13:nonroot
COPY --from=build /src/caddy /usr/bin/caddy
COPY --from=build /caddylock /usr/bin/caddylock
COPY --from=build /licenses /usr/share/doc/caddylock
COPY packaging/Caddyfile /etc/caddy/Caddyfile
COPY --from=build --chown=nonroot:nonroot /data /data

# The data directory holds the token generation, the journal and the saved locks.
ENV XDG_DATA_HOME=/data XDG_CONFIG_HOME=/data
VOLUME /data
EXPOSE 7301

# Check that the server answers, since a hung process keeps its port open. For another listener, set
# LOCK_ADDR, and the LOCK_TLS… variables if it uses TLS.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s \
	CMD ["/usr/bin/caddylock", "ping"]

ENTRYPOINT ["/usr/bin/caddy"]
CMD ["run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]
