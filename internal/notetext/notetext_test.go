package notetext

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestNoteIsShortenedToWhatTheServerAccepts(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"\nFix the tax \r\n\r\nIt was wrong.\n": "Fix the tax",
		"caf\xe9":                               "caf\uFFFD",
		strings.Repeat("é", 256):                strings.Repeat("é", 256),
		strings.Repeat("é", 300):                strings.Repeat("é", 254) + "…",
	} {
		if got := Fit(text); got != want || wire.CheckNote(got) != nil {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
