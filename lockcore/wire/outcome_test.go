package wire_test

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestOutcomeIsParsedAndAnUnknownOneIsSkipped(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]wire.Outcome{
		"R#1+outcome=ok 7 k":            256,
		"K+final+outcome=failed 7 60 k": 257,
		"R+outcome=255 7 k":             255,
		"R+outcome=256 7 k":             0,
		"R+outcome=0 7 k":               0,
		"R+outcome=partly 7 k":          0,
		"R+outcome 7 k":                 0,
		"A+outcome=ok 60 0 k":           0,
	} {
		var r wire.Request
		if err := wire.ParseRequest([]byte(line), &r); err != nil || r.Outcome != want {
			t.Errorf("%s: got %d (%v), want %d", line, r.Outcome, err, want)
		}
		if got := string(wire.AppendRequest(nil, &r)); want != 0 && got != line+"\n" {
			t.Errorf("%s is written as %s", line, got)
		}
	}
}
