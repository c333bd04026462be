package commands

import (
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// The client waits for a slow lookup only if the user has not set its patience.
func TestPatienceIsSetOnlyByFlagOrLongerWait(t *testing.T) {
	for _, test := range []struct {
		args    []string
		wait    time.Duration
		wantSet bool
	}{
		{nil, 0, false},
		{nil, time.Second, false},
		{nil, time.Minute, true},
		{[]string{"--unavailable-after", "5s"}, 0, true},
	} {
		c := addConnectionFlags(new(cobra.Command), new(cli.System))
		if err := c.flags.Parse(test.args); err != nil {
			t.Fatal(err)
		}
		if set := c.patienceOptions(test.wait) != nil; set != test.wantSet {
			t.Errorf("%q with a wait of %s: patience set is %t, want %t", test.args, test.wait, set, test.wantSet)
		}
	}
}
