# Three lock servers on this machine, to try them or to develop against. In this folder:
#
#	docker compose up
#
# The status page is at http://127.0.0.1:7311. Programs on this machine use
# LOCK_ADDR=127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303, and other services LOCK_ADDR=lock1,lock2,lock3.
name: caddylock

x-node: &node
  build: {context: .., dockerfile: packaging/Dockerfile}
  configs: [{source: caddyfile, target: /etc/caddy/Caddyfile}]
  # Compose recreates a container when its environment changes, but not when the Caddyfile below does.
  environment:
    LOCK_SECRET: ${LOCK_SECRET:-only-for-trials-on-this-machine}

services:
  lock1:
    <<: *node
    hostname: lock1
    ports: ["127.0.0.1:7301:7301", "127.0.0.1:7311:7311"]
    volumes: ["lock1:/data"]
  lock2:
    <<: *node
    hostname: lock2
    ports: ["127.0.0.1:7302:7301", "127.0.0.1:7312:7311"]
    volumes: ["lock2:/data"]
  lock3:
    <<: *node
    hostname: lock3
    ports: ["127.0.0.1:7303:7301", "127.0.0.1:7313:7311"]
    volumes: ["lock3:/data"]

volumes: {lock1: {}, lock2: {}, lock3: {}}

configs:
  caddyfile:
    content: |
      {
      	lock {
      		advertise {system.hostname}:7301
      		peers lock1:7301 lock2:7301 lock3:7301
      		replication quorum
      		secret {env.LOCK_SECRET}
      		insecure_peers
      	}
      	layer4 {
      		:7301 {
      			route {
      				lock
      			}
      		}
      	}
      }
      http://127.0.0.1:7311, http://localhost:7311 {
      	lock_status {
      		link lock1:7301 http://127.0.0.1:7311/
      		link lock2:7301 http://127.0.0.1:7312/
      		link lock3:7301 http://127.0.0.1:7313/
      	}
      }
