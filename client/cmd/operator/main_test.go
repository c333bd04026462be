package operator

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("missing %q in\n%s", part, text)
		}
	}
}
