#!/bin/sh
# Installs the Helm that checks the chart as DIR/helm. It prefers conda-forge's build, because
# compiling Helm takes minutes.
#
#	packaging/helm/install-helm.sh DIR
set -eu

CONDA_PACKAGE=kubernetes-helm=4.2.0
GO_PACKAGE=helm.sh/helm/v4/cmd/helm@v4.2.4

mkdir -p "${1:?name the directory to install helm in}"
dir=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

if command -v micromamba >/dev/null && micromamba create -qy -p "$work/env" -c conda-forge "$CONDA_PACKAGE"; then
	cp "$work/env/bin/helm" "$dir/helm"
else
	GOBIN="$dir" go install "$GO_PACKAGE"
fi
