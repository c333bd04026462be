// Package check validates the files in packaging with the parsers of systemd, Docker and
// Kubernetes. It is a separate module, so that the lock server does not depend on them:
//
//	cd packaging/check && go test -count=1 ./...
package check
