package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

func TestUntilFlagAcceptsDateTimeAndDuration(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"9999-12-30": " until 9999-12-30", "2999-01-01T12:00Z": " until 2999-01-01T12:00:00Z",
		"2020-01-01": "it is in the past; use a later date", "-5d": "it is in the past", "5": "'5' is not a valid date; write the last day", "soon": "expected a date",
	} {
		end := new(expiryValue)
		got := ""
		if err := end.Set(text); err != nil {
			got = err.Error()
		} else {
			got = end.configSuffix()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	for text, minimum := range map[string]time.Duration{"90d": 90 * day, "1h": time.Hour - time.Second} {
		end, before := new(expiryValue), time.Now()
		if err := end.Set(text); err != nil || end.end.Before(before.Add(minimum)) || end.end.After(time.Now().Add(minimum+day)) {
			t.Errorf("%s: %s (%v)", text, end, err)
		}
		if again, err := input.End(end.String()); err != nil || !again.Equal(end.end) {
			t.Errorf("%s is printed as %s", text, end)
		}
	}
}
