// Package check validates the files in packaging with the parsers of systemd and Docker. Its
// subpackages do the same for Kubernetes and Prometheus, and run the programs in containers and on
// other systems. It is a separate module, so that the lock server does not depend on them:
//
//	cd packaging/check && go test -count=1 ./...
package check
