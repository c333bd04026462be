# shellcheck shell=bash
# What the scripts that run containers share. They need root, and leave the machine as it was.

# enter_sandbox ARGUMENT… runs the calling script again in namespaces of its own, which have no route
# out. It returns only in there. When the script ends, so do all its processes and mounts.
enter_sandbox() {
	if [ $$ = 1 ]; then
		make_files_private
		protect_kernel
		hostname sandbox
		ip link set lo up
		return
	fi
	group=$(findmnt --noheadings --first-only --output TARGET --types cgroup2)/caddylock-sandbox-$$
	mkdir "$group"
	trap 'find "$group" -depth -type d -delete' EXIT
	(
		echo 0 >"$group/cgroup.procs"
		# Without the user's environment, no tool finds a real cluster, engine or proxy.
		exec env -i PATH="$PATH:/usr/sbin" HOME=/run/sandbox \
			unshare --net --mount --pid --uts --ipc --cgroup --fork --mount-proc --kill-child "$0" "$@"
	)
	exit
}

make_files_private() {
	local dir
	for dir in /run /var/lib /var/log /var/cache /var/tmp; do mount -t tmpfs none "$dir"; done
	for dir in /etc /usr /opt; do
		mkdir -p "$HOME$dir"/{changes,work}
		mount -t overlay -o "lowerdir=$dir,upperdir=$HOME$dir/changes,workdir=$HOME$dir/work" none "$dir"
	done
	rm -f /etc/resolv.conf /etc/hosts
	echo 'nameserver 127.0.0.1' >/etc/resolv.conf
	echo '127.0.0.1 localhost sandbox' >/etc/hosts

	# There is no systemd in here, and a container cannot raise the limits of this process. crun tries
	# that for locked memory, and the tools prefer it to runc if podman's package has brought it along.
	export BUILDAH_RUNTIME=runc
	mkdir -p /etc/containers
	cat >/etc/containers/containers.conf <<-END
		[containers]
		pids_limit = 0
		default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
		[engine]
		cgroup_manager = "cgroupfs"
		events_logger = "file"
		runtime = "runc"
		[network]
		network_backend = "netavark"
	END
}

# protect_kernel hides the machine's control groups, and makes its settings read-only.
protect_kernel() {
	local dir
	mount -t sysfs -o ro none /sys
	mount -t cgroup2 none /sys/fs/cgroup
	mkdir /sys/fs/cgroup/init
	echo 0 >/sys/fs/cgroup/init/cgroup.procs
	for dir in /proc/sys/{vm,kernel,fs}; do mount --bind -o ro "$dir" "$dir"; done
}

# start PROGRAM ARGUMENT… runs a daemon.
start() { "$@" >"/var/log/$1.log" 2>&1 </dev/null & }

# await COMMAND… repeats a command until it succeeds. After five minutes, it shows the daemons' logs.
await() {
	local deadline=$((SECONDS + 300))
	until "$@" >/var/log/await.log 2>&1; do
		if ((SECONDS > deadline)); then
			tail -n 20 /var/log/*.log >&2
			echo "$0: timed out waiting for: $*" >&2
			return 1
		fi
		sleep 1
	done
}
