// Package chart tests the Helm chart, the example CronJob and kubernetes.yaml. It needs no
// Kubernetes cluster, and never contacts one.
//
// The tests run the helm that the variable HELM names, or else the one on the PATH. The tests named
// TestProcess… run the rendered pods in Linux namespaces. They also need root, the program ip, and
// the path of a built server in CADDYLOCK_BINARY.
package chart
