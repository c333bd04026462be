package operator

import (
	"testing"
	"time"
)

func TestSinceTakesDurationOrTime(t *testing.T) {
	t.Parallel()
	local := time.Date(2020, 1, 31, 22, 0, 0, 0, time.Local).UTC().Format(time.RFC3339)
	for text, want := range map[string]string{
		"12h": "12h0m0s", "2020-01-31T22:00:00+01:00": "2020-01-31T21:00:00Z", "2020-01-31 22:00:00": local, "2020-01-31T22:00": local,
		"2999-01-01": "in the future", "2020-13-01": "expected a time", "0": "leave it out", "12": "needs a unit",
	} {
		var since sinceValue
		if err := since.Set(text); err != nil {
			wantParts(t, err.Error(), want)
		} else if since.String() != want || since.ago <= 0 {
			t.Errorf("%s: got %s, %s ago; want %s", text, &since, since.ago, want)
		}
	}
}
