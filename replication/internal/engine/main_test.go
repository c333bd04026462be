package engine_test

import (
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }
