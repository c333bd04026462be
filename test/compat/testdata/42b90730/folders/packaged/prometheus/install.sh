#!/bin/sh
# Copies this cluster's files to /etc/prometheus/caddylock, and reloads Prometheus. It does not edit
# Prometheus's configuration: until that names the files, it prints the lines to add, and fails.
# Run it as root, and again when the nodes change. A file that it replaces is kept with the suffix ~.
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

report=$(promtool check config prometheus.yml 2>&1) || fail "promtool rejects the files in $PWD: $report"
install -d --mode 0750 --group prometheus $target/caddylock
for file in caddylock/*; do
	[ ! -e "$target/$file" ] || cmp -s "$file" "$target/$file" || cp -p "$target/$file" "$target/$file~"
	install --compare --mode 0640 --group prometheus "$file" $target/caddylock
done

complete=true
ask_for() {
	printf 'Add this to the list %s in %s. Change its indentation to that of the other entries:\n\n' "$1" $config
	sed -n "/^$1:/,/^\$/{/^ /p}" prometheus.yml
	echo
	complete=false
}

# promtool names the rule files that Prometheus would load. A wrongly indented entry is not among them.
report=$(promtool check config $config 2>&1) || fail "promtool rejects $config: $report"
if ! printf '%s\n' "$report" | grep -qxF "Checking $target/caddylock/alerts.yml"; then
	if grep -q '^[^#]*caddylock/alerts.yml' $config; then
		fail "$config has the entry caddylock/alerts.yml, but Prometheus would not load it, and may miss your own rules too; give all entries of rule_files the same indentation, and run this again"
	fi
	ask_for rule_files
fi
grep -q '^[^#]*caddylock/targets.yml' $config || ask_for scrape_configs
$complete || fail 'Prometheus does not watch the cluster yet; add the lines above, and run this again'

systemctl reload-or-restart prometheus
echo "Prometheus has the rules, and its configuration names the nodes' file. Check on its page /targets that they are up."
