#!/bin/sh
# Runs a Windows program under Wine, without a network. Needs root. Wine gets a Debian 13 of its own,
# because the Wine 8 of Debian 12 cannot start Go programs.
#
#	wine.sh make ROOT                         installs Debian and Wine in ROOT, from DEBIAN_MIRROR if set
#	wine.sh run ROOT DIR PROGRAM [ARGUMENT…]  runs a program in DIR, and ends all that it leaves behind
set -eu

make_root() {
	unshare --mount debootstrap --variant=minbase trixie "$1" "${DEBIAN_MIRROR:-http://deb.debian.org/debian}"
	cp /etc/hosts "$1/etc/hosts" # It may name the mirror.
	DEBIAN_FRONTEND=noninteractive chroot "$1" apt-get -qq install --no-install-recommends wine wine64
}

run() {
	root=$1 dir=$2
	shift 2
	ip link set lo up
	mount -t proc none "$root/proc"
	mount --bind "$dir" "$root/mnt"
	wine "$@"
}

# The overrides keep Wine from offering to download Mono and Gecko.
wine() {
	chroot "$root" env -i -C /mnt HOME=/root PATH=/usr/bin WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml=' \
		/usr/lib/wine/wine64 "$@"
}

case ${1-} in
make) make_root "$2" ;;
run)
	[ $$ = 1 ] || exec unshare --net --mount --pid --fork --kill-child "$0" "$@"
	shift
	run "$@"
	;;
*) echo 'usage: wine.sh make ROOT | run ROOT DIR PROGRAM [ARGUMENT…]' >&2 && exit 64 ;;
esac
