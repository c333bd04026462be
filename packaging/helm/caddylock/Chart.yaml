apiVersion: v2
name: caddylock
description: A lock server with leases, fencing tokens and failover
type: application
version: 0.21.0
appVersion: 0.21.0
kubeVersion: ">=1.27.0-0"
home: https://github.com/caddylock/caddylock
keywords: [lock, lease, fencing, caddy]
