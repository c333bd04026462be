// Package chart tests what the Helm chart renders, the example CronJob and kubernetes.yaml. It needs
// no Kubernetes cluster, and never contacts one. Package kubernetes runs these files.
//
// The tests run the helm that the variable HELM names, or else the one on the PATH.
package chart
