# syntax=docker/dockerfile:1

# An image with the lock server as its only binary. From the root of the repository:
#
#	docker build --file packaging/Dockerfile --tag caddylock .
#	docker run --init --publish 127.0.0.1:7301:7301 --volume caddylock:/data caddylock

FROM golang:1 AS build
# The base image sets this to "local", which would keep xcaddy.sh from fetching a newer Go.
ENV GOTOOLCHAIN=
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
	./xcaddy.sh && packaging/licenses.sh /licenses && mkdir /data

# This base has public CA certificates, time zones and the user nonroot, but no programs.
FROM gcr.io/distroless/static-debian13:nonroot
COPY --from=build /src/caddy /usr/bin/caddy
COPY --from=build /licenses /usr/share/doc/caddylock
COPY packaging/Caddyfile /etc/caddy/Caddyfile
COPY --from=build --chown=nonroot:nonroot /data /data

# The data directory holds the token generation and, while the server is stopped, the saved locks.
ENV XDG_DATA_HOME=/data XDG_CONFIG_HOME=/data
VOLUME /data
EXPOSE 7301

# Check that the server answers, since a hung process keeps its port open. For another listener, set
# LOCK_ADDR, and the LOCK_TLS… variables if it uses TLS.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s \
	CMD ["/usr/bin/caddy", "lock", "ping"]

ENTRYPOINT ["/usr/bin/caddy"]
CMD ["run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]
