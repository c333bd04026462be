package helptext

import (
	"strings"
	"testing"
)

func TestWrapKeepsTablesAlignedAndCommandsValid(t *testing.T) {
	expand := strings.NewReplacer("LONG", strings.Repeat("…", 60)).Replace
	for text, want := range map[string]string{
		"a\nLONG LONG\nb\n\nc:\n  d\n  e":  "a LONG\nLONG b\n\nc:\n  d\n  e",
		"  a, b  LONG LONG":                "  a, b  LONG\n        LONG",
		"  caddylock run key -- 'a LONG'":  "  caddylock run key -- \\\n    'a LONG'",
		"  0 3 * * * caddylock run k LONG": "  0 3 * * * caddylock run k LONG",
	} {
		if got := wrap(expand(text)); got != expand(want) {
			t.Errorf("%q: got\n%s", text, got)
		}
	}
}
