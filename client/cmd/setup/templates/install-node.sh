#!/bin/sh
# Copies this folder to /etc/caddylock, and applies it to the service. Run it as root on the node,
# after every change. A file that it replaces is kept with the suffix ~.
set -eu
cd "$(dirname "$0")"
target=/etc/caddylock
data=/var/lib/caddylock/caddy/lock

fail() { echo "install.sh: $*" >&2 && exit 1; }
address_in() { sed -n 's/^advertise //p' "$1/node.caddyfile" 2>/dev/null || true; }

[ "$(id -u)" = 0 ] || fail 'run this as root'
getent group caddylock >/dev/null || fail 'install the package caddylock first'
server=$(command -v caddylock-server || command -v caddy) || fail 'install the package caddylock first'
[ -f cluster.caddyfile ] || fail 'cluster.caddyfile is missing; copy the folder with a command that follows links, such as scp -r'
installed=$(address_in $target)
if [ -n "$installed" ] && [ "$installed" != "$(address_in .)" ] && ! grep -qwF "# The only node is $installed" cluster.caddyfile; then
	fail "this machine is the node $installed, and the folder is for another; to change its address, stop it and delete $target/node.caddyfile first"
fi

# The first time, the single node that the package has started must go. After a mere reload it would
# grant beside the cluster, and its empty table could pass for the newest while the others are down.
replaces_single=false
if [ ! -e $target/node.caddyfile ] && systemctl --quiet is-active caddylock; then
	"$server" lock status --json --address unix//run/caddylock/admin.sock | grep '"peers":\[\]' | grep -q '"held":0,' ||
		fail 'a lock server is in use on this machine; to replace it, stop its clients and all its nodes (systemctl stop caddylock), and run this again'
	replaces_single=true
fi

# A configuration that does not load must not stay, because it would stop the next start.
previous=$(mktemp -d)
trap 'rm -rf "$previous"' EXIT
cp -a $target "$previous/files"
undo() {
	for file in *; do rm -f "$target/$file"; done
	cp -a "$previous/files/." $target
	fail "$1, so the previous files are back"
}

for file in *; do
	if [ -f "$file" ] && [ "$file" != install.sh ]; then
		[ ! -e "$target/$file" ] || cmp -s -- "$file" "$target/$file" || cp -p "$target/$file" "$target/$file~"
		install --compare --mode 0640 --group caddylock -- "$file" $target
	fi
done

set -- --config $target/Caddyfile
[ ! -e $target/environment ] || set -- "$@" --envfile $target/environment
valid=true
output=$("$server" validate "$@" 2>&1) || valid=false
printf '%s\n' "$output" | grep -v -e '"level":"info"' -e '^Valid configuration' >&2 || true
$valid || undo 'the configuration is invalid'

# validate only warns of a bad certificate, because a node must be able to restart with the one that it has.
if [ -e node.pem ] && ! cmp -s node.pem "$previous/files/node.pem"; then
	case $output in *certificate-rejected*) undo 'clients or peers would reject the new node.pem' ;; esac
fi

if $replaces_single; then
	systemctl stop caddylock
	[ ! -d $data ] || mv --no-target-directory --backup=numbered $data $data.single
fi

# systemctl can report a start although the server exits right afterwards.
stays_up() {
	pid=$(systemctl show --property MainPID --value caddylock)
	sleep 1
	[ -e "/proc/$pid" ]
}
if ! systemctl reload-or-restart caddylock || ! stays_up; then
	undo 'the service did not load the configuration (see: journalctl -u caddylock)'
fi
echo "$(uname -n) runs the new configuration."
