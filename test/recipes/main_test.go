package recipes

import (
	"testing"

	"github.com/caddylock/caddylock/test/environ"
)

func TestMain(m *testing.M) {
	environ.Isolate()
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
