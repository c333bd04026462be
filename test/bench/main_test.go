package main

import (
	"testing"

	"github.com/caddylock/caddylock/test/environ"
)

func TestMain(m *testing.M) {
	environ.Isolate()
	m.Run()
}
