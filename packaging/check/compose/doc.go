// Package compose runs compose.yaml with Docker Compose and podman. ".ci/release compose" runs its test.
package compose
