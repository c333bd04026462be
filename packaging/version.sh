#!/bin/sh
# Prints the package version of the commit that is checked out in the current directory. The number
# comes from internal/version. dpkg and rpm both sort these versions in the order of the history:
#
#	1.2.0~git20261217114811.1.679bee5120fe   a commit that leads to the release
#	1.2.0~rc.1                               the tag v1.2.0-rc.1
#	1.2.0                                    the tag v1.2.0
#	1.2.0+git20261224093002.1.5c1f0e9d27ab   a later commit that has not raised the number
set -eu

number=$(git show HEAD:internal/version/version.go | sed -n 's/^const Number = "\(.*\)"$/\1/p')
: "${number:?internal/version/version.go has no constant Number}"
tag=$(git -c versionsort.suffix=- tag --merged HEAD --sort=version:refname --list "v$number" "v$number-rc.*" | tail -n 1)
release=$(echo "$tag" | sed 's/^v//; s/-/~/')

time=$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd)
# A rebase gives many commits the same time, so count the commits within that second.
count=$(git rev-list --count --max-age="$(git log -1 --no-show-signature --format=%ct)" HEAD)
commit=git$time.$count.$(git rev-parse HEAD | cut -c1-12)

if [ -z "$tag" ]; then
	echo "$number~$commit"
elif [ "$(git rev-list --count "$tag..HEAD")" = 0 ]; then
	echo "$release"
else
	echo "$release+$commit"
fi
