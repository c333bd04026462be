package api

import (
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) {
	clustertest.RaiseParallelism()
	leaks.Main(m)
}
