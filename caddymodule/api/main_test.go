package api

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) {
	effort.RaiseParallelism()
	leaks.Main(m)
}
