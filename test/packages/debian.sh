#!/bin/sh
# Makes and boots the Debian system on which the packages are tested. Needs root.
#
#	debian.sh make ROOT       installs Debian in ROOT, from DEBIAN_MIRROR if that is set
#	debian.sh boot ROOT DIR [ARGUMENT…]
#	                          runs systemd-nspawn with the arguments and without a network. Changes
#	                          to ROOT stay in memory. DIR is an empty directory to mount them on.
set -eu

make_root() {
	debootstrap --variant=minbase --include=systemd-sysv,dbus,cron,sudo,man-db,bash-completion,rpm,openssh-server,openssl,curl \
		bookworm "$1" "${DEBIAN_MIRROR:-http://deb.debian.org/debian}"
	cp /etc/hosts "$1/etc/hosts" # It may name the mirror.
	chroot "$1" sh -c 'cd /opt && apt-get -qq update && apt-get -qq download caddy'
	chroot "$1" apt-get -qq install --download-only --no-install-recommends prometheus
	echo lock1 >"$1/etc/hostname"
	echo '127.0.0.1 localhost lock1 lock2 lock3' >"$1/etc/hosts"
	# Without package lists, apt cannot even try to download anything. A test that installs
	# Prometheus from apt's cache puts them back.
	mkdir "$1/opt/lists"
	mv "$1"/var/lib/apt/lists/* "$1/opt/lists"
}

# boot gives the machine its own /run and control group. That way several machines can run at once,
# and the host does not need systemd.
boot() {
	root=$1 dir=$2
	shift 2
	for path in "$dir" /run /sys/fs/cgroup; do mount -t tmpfs -o mode=755 none "$path"; done
	mkdir "$dir/changes" "$dir/work" "$dir/root"
	mount -t overlay -o "lowerdir=$root,upperdir=$dir/changes,workdir=$dir/work" none "$dir/root"
	mount -t cgroup2 none /sys/fs/cgroup
	group=/sys/fs/cgroup/caddylock-test-$$
	mkdir "$group"
	trap 'find "$group" -depth -type d -delete' EXIT
	(
		echo 0 >"$group/cgroup.procs"
		SYSTEMD_LOG_LEVEL=warning exec systemd-nspawn --quiet --directory "$dir/root" --machine lock1 --private-network \
			--register no --keep-unit --link-journal no --console pipe "$@"
	) &
	# Print the process ID, and stop the machine when the caller closes standard input or dies.
	echo $!
	cat >/dev/null
	kill $!
	wait
}

# Keep all mounts out of the host's namespace.
[ -n "${UNSHARED-}" ] || UNSHARED=1 exec unshare --mount --cgroup "$0" "$@"
case ${1-} in
make) make_root "$2" ;;
boot) shift && boot "$@" ;;
*) echo 'usage: debian.sh make ROOT | boot ROOT DIR [ARGUMENT…]' >&2 && exit 64 ;;
esac
