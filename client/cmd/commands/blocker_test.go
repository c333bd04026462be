package commands

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client/cmd/internal/until"
)

func TestEndOfALeaseHasTheDayAndMinuteOfUntil(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for text, want := range map[string]string{"monday": "Mon 2000-01-03 23:59 ", "monday 17:00": "Mon 2000-01-03 17:00 "} {
			end, err := until.Parse(text, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			for _, late := range []time.Duration{-100 * time.Millisecond, 0, untilSlack} {
				if got := endText(time.Until(end) + late); !strings.HasPrefix(got, want) {
					t.Errorf("%s, %s late: got %q, want %q", text, late, got, want)
				}
			}
		}
	})
}
