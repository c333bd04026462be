package cli

import (
	"testing"
	"time"
)

func TestAddressGetsDefaultPort(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"lock1": "lock1:7301", "lock1:99": "lock1:99", "10.0.0.1": "10.0.0.1:7301",
		"[::1]": "[::1]:7301", "[::1]:99": "[::1]:99", "unix//run/lock.sock": "unix//run/lock.sock",
	} {
		if got, err := ParseAddress(text); got != want || err != nil {
			t.Errorf("%q: got %q (%v), want %q", text, got, err, want)
		}
	}
}

func TestAmbiguousAddressIsRejected(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", ":7301", "lock1:", "::1", "::1:7301", "[::1", "unix/", "lock1:x", "lock1:0", "lock1:65536"} {
		if got, err := ParseAddress(text); ExitCode(err) != ExitUsage {
			t.Errorf("%q: got %q (%v), want a usage error", text, got, err)
		}
	}
}

func TestDurationNeedsUnit(t *testing.T) {
	t.Parallel()
	var value time.Duration
	d := &DurationValue{Value: &value, Minimum: time.Millisecond, Zero: "not 0"}
	for text, want := range map[string]string{
		"10": "it needs a unit: write 10s for seconds", "0": "not 0", "0s": "not 0",
		"-5s": "it must not be negative", "10µs": "it must be at least 1ms",
		"soon": "expected a duration, such as 10s or 1m30s",
	} {
		if err := d.Set(text); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]time.Duration{"1m30s": 90 * time.Second, "1d": 24 * time.Hour, "1d02h": 26 * time.Hour} {
		if err := d.Set(text); err != nil || value != want {
			t.Errorf("%s is %s (%v)", text, value, err)
		}
	}
}

func TestQuotedKeyIsOneField(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"orders/42": "orders/42", "größe": "größe", "nightly report": `"nightly\x20report"`,
		`a"b`: `"a\"b"`, `a\b`: `"a\\b"`, "a\tb": `"a\tb"`, "\xff": `"\xff"`,
	} {
		if got := QuoteKey(key); got != want {
			t.Errorf("%q: got %s, want %s", key, got, want)
		}
	}
}
