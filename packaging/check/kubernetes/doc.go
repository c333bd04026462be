// Package kubernetes runs the Helm chart, kubernetes.yaml and the example CronJob under a real
// kubelet, with helm and kubectl as a user would. ".ci/release kubernetes" runs its tests.
package kubernetes
