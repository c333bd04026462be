//go:build race

package hosttest

func init() { raceDetector = true }
