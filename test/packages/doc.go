// Package packages tests the files that packaging/release.sh builds. Each test boots its own Debian
// system with systemd and without a network, and uses the packages as an administrator would.
//
// The tests need root and are skipped without their flags. .ci/packages prepares and runs them. To
// repeat a test without building everything again:
//
//	test/packages/debian.sh make /tmp/debian
//	go test ./test/packages -run Upgrade -args -root /tmp/debian -new "$PWD/dist" -old /tmp/old/dist
package packages
