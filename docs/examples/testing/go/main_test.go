package main

import (
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

// TestMain adds the checks of this repository. Your tests do not need it.
func TestMain(m *testing.M) { leaks.Main(m) }
