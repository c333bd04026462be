//go:build unix

package processtest

import (
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestProcessUntilFollowsAPOSIXZone(t *testing.T) {
	s := newShell(t)
	for zone, want := range map[string]string{
		"JST-9": "21:00 JST", ":JST-9": "21:00 JST", "EST5EDT,M3.2.0,M11.1.0": "08:00 EDT", "Europe/Berlin": "14:00 CEST",
	} {
		cmd := s.caddylock("acquire", "k", "--until", "2020-07-15 12:00 UTC")
		cmd.Env = append(cmd.Env, "TZ="+zone)
		_, stderr := s.wantOf(cli.ExitUsage, cmd)
		wantParts(t, stderr, "2020-07-15 "+want+" has passed")
	}
}
