#!/usr/bin/env bash
# Runs a cluster of three lock servers on this machine, to try it.
#
#   caddymodule/three-nodes.sh [folder]
#
# The nodes are at 127.0.0.1:7301 to 7303. Their data and logs go into the
# given folder, or into a temporary one that is deleted on exit. Ctrl-C
# stops all nodes. Set CADDY to use a binary other than the one ./xcaddy.sh builds.
set -euo pipefail

readonly nodes=(1 2 3)
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
readonly root
caddy=${CADDY:-$root/caddy}
caddylock=$root/caddylock
[[ -z ${CADDY:-} ]] || caddylock=caddylock
folder=
temporary=
# The index is the number of a node. This script must run under the bash 3.2 of macOS.
pids=()

fail() {
	echo "three-nodes.sh: $*" >&2
	exit 1
}

# build builds ./caddy and ./caddylock if they are missing or older than their sources.
build() {
	if [[ -z ${CADDY:-} ]]; then
		# "run" builds when needed, and "--help" runs nothing.
		"$root/xcaddy.sh" run --help >/dev/null
	fi
	[[ -x $caddy ]] || fail "$caddy is missing or not executable"
}

make_folder() {
	if [[ -n ${1:-} ]]; then
		mkdir -p "$1"
		folder=$(cd "$1" && pwd)
	else
		folder=$(mktemp -d)
		temporary=$folder
	fi
}

admin_of() { echo "127.0.0.1:231$1"; }

# make_secret creates the cluster's secret, unless the folder already has one.
make_secret() {
	if [[ ! -s $folder/secret ]]; then
		(umask 077 && head -c 24 /dev/urandom | base64 >"$folder/secret")
	fi
}

configure() {
	local node=$1
	mkdir -p "$folder/$node"
	cat >"$folder/$node/Caddyfile" <<-END
		{
			admin $(admin_of "$node")
			lock {
				advertise 127.0.0.1:730$node
				peers 127.0.0.1:7301 127.0.0.1:7302 127.0.0.1:7303
				secret {file.$folder/secret}
			}
			layer4 {
				127.0.0.1:730$node {
					route {
						lock
					}
				}
			}
		}
		http://127.0.0.1:731$node {
			bind 127.0.0.1
			lock_status {
				force_release
			}
		}
	END
	"$caddy" fmt --overwrite "$folder/$node/Caddyfile"
}

start() {
	local node=$1
	# env execs caddy, so $! is caddy's PID.
	env XDG_DATA_HOME="$folder/$node/data" XDG_CONFIG_HOME="$folder/$node/config" \
		"$caddy" run --config "$folder/$node/Caddyfile" --adapter caddyfile >>"$folder/$node/log" 2>&1 &
	pids[node]=$!
}

# wait_for waits until the lock server of a node listens.
wait_for() {
	local node=$1 tries
	for ((tries = 0; tries < 200; tries++)); do
		if (: <>"/dev/tcp/127.0.0.1/730$node") 2>/dev/null; then
			return
		fi
		kill -0 "${pids[$node]}" 2>/dev/null || break
		sleep 0.05
	done
	tail -n 5 "$folder/$node/log" >&2
	fail "node $node failed to start; the end of its log is above"
}

# check_ports fails if a port is in use, because caddy might silently share it.
check_ports() {
	local node port
	for node in "${nodes[@]}"; do
		for port in "730$node" "731$node" "231$node"; do
			if (: <>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
				fail "127.0.0.1:$port is in use; stop the program that listens there"
			fi
		done
	done
}

stop_all() {
	trap - EXIT INT TERM
	local pid
	for pid in "${pids[@]-}"; do
		kill "$pid" 2>/dev/null || true
	done
	wait || true
	if [[ -n $temporary ]]; then
		rm -rf "$temporary"
	fi
}

explain() {
	local addrs=127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303
	cat <<-END
		Three lock servers are running, and the first is active. Logs: $folder/{1,2,3}/log
		Status pages: http://127.0.0.1:7311 (and 7312, 7313)

		In other terminals:

		  export LOCK_ADDR=$addrs

		  # Run a job under a lock. A second job waits for the first.
		  $caddylock run jobs/demo -- sh -c 'echo "token \$LOCK_TOKEN"; sleep 30'

		  # Show the cluster's status, then force-release the lock.
		  $caddylock status --address $(admin_of 1)
		  $caddylock force-release jobs/demo --address $(admin_of 1)

		  # Crash the active node while the job runs. The second node takes over.
		  kill -KILL ${pids[1]}

		  # Or hand off to the second node, and keep it active for ten minutes.
		  $caddylock handoff --address $(admin_of 1) --to 127.0.0.1:7302 --for 10m

		  # Restart the first node.
		  XDG_DATA_HOME=$folder/1/data XDG_CONFIG_HOME=$folder/1/config \\
		    $caddy run --config $folder/1/Caddyfile --adapter caddyfile

		Ctrl-C stops the nodes that this script started.
	END
}

main() {
	(($# <= 1)) || fail "too many arguments; usage: 'three-nodes.sh [folder]'"
	check_ports
	build
	make_folder "${1:-}"
	trap stop_all EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM
	make_secret
	local node
	for node in "${nodes[@]}"; do
		configure "$node"
		start "$node"
	done
	for node in "${nodes[@]}"; do
		wait_for "$node"
	done
	explain
	# Keep the other nodes running if one is killed.
	wait || true
}

main "$@"
