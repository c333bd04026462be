package command

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAddressGetsDefaultPort(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"lock1": "lock1:7301", "lock1:99": "lock1:99", "10.0.0.1": "10.0.0.1:7301",
		"[::1]": "[::1]:7301", "[::1]:99": "[::1]:99", "unix//run/lock.sock": "unix//run/lock.sock",
	} {
		if got, err := parseAddress(text); got != want || err != nil {
			t.Errorf("%q: got %q (%v), want %q", text, got, err, want)
		}
	}
}

func TestAmbiguousAddressIsRejected(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", ":7301", "lock1:", "::1", "::1:7301", "[::1", "unix/", "lock1:x", "lock1:0", "lock1:65536"} {
		if got, err := parseAddress(text); exitCode(err) != exitUsage {
			t.Errorf("%q: got %q (%v), want a usage error", text, got, err)
		}
	}
}

func TestAddressesAreRepeatedOrListed(t *testing.T) {
	t.Parallel()
	want := []string{"a:7301", "b:1", "c:7301"}
	for _, lists := range [][]string{{"a, b:1", "c"}, {"a b:1 c"}, {"a;b:1;c"}, {"tcp://a:7301,http://b:1", "c\r\n"}} {
		if got, err := parseAddresses(lists); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q (%v), want %q", lists, got, err, want)
		}
	}
	if _, err := parseAddresses([]string{"a,"}); exitCode(err) != exitUsage || !strings.Contains(err.Error(), `address "a,": there is no address on one side of a comma`) {
		t.Errorf("a comma at the end: %v", err)
	}
}

func TestDurationNeedsUnit(t *testing.T) {
	t.Parallel()
	var value time.Duration
	d := &durationValue{value: &value, minimum: time.Millisecond, zero: "not 0"}
	for text, want := range map[string]string{
		"10": "it needs a unit: write 10s for seconds", "0": "not 0", "0s": "not 0",
		"-5s": "it must not be negative", "10µs": "it must be at least 1ms",
		"soon": "expected a duration, such as 10s or 1m30s",
	} {
		if err := d.Set(text); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]time.Duration{"1m30s": 90 * time.Second, "1d": day, "1d02h": 26 * time.Hour} {
		if err := d.Set(text); err != nil || value != want {
			t.Errorf("%s is %s (%v)", text, value, err)
		}
	}
	if err := d.Set(formatDuration(50 * time.Hour)); err != nil || value != 50*time.Hour {
		t.Errorf("round trip of 50h: got %s (%v)", value, err)
	}
}

func TestQuotedKeyIsOneField(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"orders/42": "orders/42", "größe": "größe", "nightly report": `"nightly\x20report"`,
		`a"b`: `"a\"b"`, `a\b`: `"a\\b"`, "a\tb": `"a\tb"`, "\xff": `"\xff"`,
	} {
		if got := quoteKey(key); got != want {
			t.Errorf("%q: got %s, want %s", key, got, want)
		}
	}
}

func TestWarnsOfTypographicQuotesInKey(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"deploy/prod": "", "o'brien/x": "", "größe 日本": "",
		"“deploy/prod”": "caddy lock run: warning: the key \"“deploy/prod”\" contains the character “ (U+201C), which makes it a different key\n",
	} {
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		(&system{stderr: write}).warnOfOddKey("caddy lock run", key)
		_ = write.Close()
		if stderr, err := io.ReadAll(read); err != nil || string(stderr) != want {
			t.Errorf("%q: got %q (%v), want %q", key, stderr, err, want)
		}
		_ = read.Close()
	}
}
