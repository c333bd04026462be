#!/bin/sh
# Adds this cluster's job and alert rules to the Prometheus in /etc/prometheus, and reloads it. Run it
# as root, and again when the nodes change. A file that it replaces is kept with the suffix ~.
set -eu
cd "$(dirname "$0")"
target=/etc/prometheus
config=$target/prometheus.yml

fail() { echo "install.sh: $*" >&2 && exit 1; }

[ "$(id -u)" = 0 ] || fail 'run this as root'
[ -f $config ] || fail "$config does not exist; install the package prometheus first"
command -v promtool >/dev/null || fail 'install promtool first'
if [ -d $target/caddylock ] && ! cmp -s caddylock/password $target/caddylock/password && ! cmp -s caddylock/ca.pem $target/caddylock/ca.pem; then
	fail "$target/caddylock belongs to another cluster; delete it, or copy the job in $PWD/prometheus.yml with another name and folder"
fi

install -d --mode 0750 --group prometheus $target/caddylock
install --compare --backup=simple --mode 0640 --group prometheus caddylock/* $target/caddylock

if ! grep -q caddylock/targets.yml $config; then
	trap 'rm -f $config.new' EXIT
	cp -p $config $config.new
	for list in rule_files scrape_configs; do
		grep -q "^$list:" $config.new || printf '\n%s:\n' $list >>$config.new
		sed -n "/^$list:/,/^\$/{/^ /p}" prometheus.yml | sed -i "/^$list:/r /dev/stdin" $config.new
	done
	promtool check config $config.new >/dev/null ||
		fail "cannot extend $config; copy the rule file and the job of $PWD/prometheus.yml into it, and run this again"
	mv --backup=simple $config.new $config
fi

systemctl reload-or-restart prometheus
echo 'Prometheus watches the cluster.'
