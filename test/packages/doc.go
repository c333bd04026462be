// Package packages tests the files that packaging/release.sh builds. Each test boots its own Debian
// system with systemd and without a network, and uses the packages as an administrator would.
// The tests of the production page boot several, and connect them only to each other.
//
// The tests need root and are skipped without their flags. ".ci/release packages production" runs
// them. To repeat a test without building everything again, with OLD as an earlier dist/:
//
//	root=$(mktemp -d)/debian
//	test/packages/debian.sh make "$root"
//	go test ./test/packages -run Upgrade -args -root "$root" -new "$PWD/dist" -old "$OLD"
package packages
