#!/bin/sh
# Prints the package version of the commit that is checked out in the current directory. dpkg and
# rpm both sort these versions in the order of the history:
#
#	1.2.0~rc.1                               the tag v1.2.0-rc.1
#	1.2.0                                    the tag v1.2.0
#	1.2.0+git20261217114811.1.679bee5120fe   a later commit
set -eu

time=$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd)
tag=$(git -c versionsort.suffix=- tag --merged HEAD --sort=version:refname |
	grep -Ex 'v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?' | tail -n 1)
release=$(echo "${tag:-v0.0.0}" | sed 's/^v//; s/-/~/')

if [ -n "$tag" ] && [ "$(git rev-list --count "$tag..HEAD")" = 0 ]; then
	echo "$release"
else
	# A rebase gives many commits the same time, so number the commits within that second.
	number=$(git rev-list --count --max-age="$(git log -1 --no-show-signature --format=%ct)" HEAD)
	echo "$release+git$time.$number.$(git rev-parse HEAD | cut -c1-12)"
fi
