# Continues common.yaml.
  # The deb includes the client. The rpm compresses less well, and depends on it instead.
  - {src: ./caddylock, dst: /usr/bin/caddylock, packager: deb}
  - {src: man/man1/*, dst: /usr/share/man/man1/, packager: deb}
  - {src: ./caddylock-server, dst: /usr/bin/caddylock-server}
  - {src: man/man8/*, dst: /usr/share/man/man8/}
  - {src: caddylock.service, dst: /usr/lib/systemd/system/caddylock.service}
  - {src: Caddyfile, dst: /usr/share/doc/caddylock/caddyfile.example}
  - {dst: /usr/share/caddylock, type: dir}
  - {src: prometheus-alerts.yml, dst: /usr/share/caddylock/prometheus-alerts.yml}
  - {src: grafana-dashboard.json, dst: /usr/share/caddylock/grafana-dashboard.json}
  # The configuration may contain secrets.
  - {dst: /etc/caddylock, type: dir, file_info: {group: caddylock, mode: 0o750}}
  - src: service.caddyfile
    dst: /etc/caddylock/Caddyfile
    type: config|noreplace
    file_info: {group: caddylock, mode: 0o640}
description: |-
  lock server with leases, fair queues and fencing tokens
  Programs acquire a key over TCP or TLS, hold it for a lease, and queue in
  order while another program holds it. This package installs the server, its
  systemd service and the caddylock command.
# apt would download a recommended package, and fail on a machine without a network.
suggests: [ca-certificates]
scripts:
  preinstall: preinstall.sh
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
overrides:
  deb:
    provides: [caddylock-client]
    conflicts: [caddylock-client]
    replaces: [caddylock-client]
    deb:
      predepends: [passwd]
  rpm:
    depends: [caddylock-client, /usr/sbin/useradd]
