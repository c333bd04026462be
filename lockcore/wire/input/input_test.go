package input

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

func TestAddressesMeanWhatPeopleType(t *testing.T) {
	t.Parallel()
	two := []string{"a:1", "b:2"}
	for _, c := range []struct{ texts, want []string }{
		{[]string{"lock1"}, []string{"lock1:7301"}}, {[]string{"10.0.0.1"}, []string{"10.0.0.1:7301"}},
		{[]string{"[::1]"}, []string{"[::1]:7301"}}, {[]string{"[fe80::1%eth0]:99"}, []string{"[fe80::1%eth0]:99"}},
		{[]string{"Lock_A-1.internal.:7301"}, []string{"Lock_A-1.internal.:7301"}}, {[]string{"lock1:07301"}, []string{"lock1:7301"}},
		{[]string{"lock1:https"}, []string{"lock1:443"}},
		{[]string{"0"}, []string{"0:7301"}}, {[]string{"421337009911"}, []string{"421337009911:7301"}}, // names that cannot be ports
		{[]string{"tcp://h:1"}, []string{"h:1"}}, {[]string{"http://h:1/"}, []string{"h:1"}}, {[]string{"tcp/h:1"}, []string{"h:1"}}, {[]string{"TCP://h"}, []string{"h:7301"}},
		{[]string{"a:1,b:2"}, two}, {[]string{"a:1, b:2"}, two}, {[]string{"a:1 b:2"}, two}, {[]string{"a:1;b:2"}, two}, {[]string{"a:1\r\nb:2\r\n"}, two},
		{[]string{"a:1", " b:2"}, two}, {[]string{"a:1,", "b:2"}, two}, {[]string{"a:1", ",", "b:2"}, two}, {[]string{"a:1;", "b:2"}, two},
		{[]string{`"a:1,b:2"`}, two}, {[]string{`"a:1","b:2"`}, two}, {[]string{"“a:1”，‘b:2’"}, two}, {[]string{"a:1،\u00a0b:٢"}, two}, {[]string{"\ufeffａ：１,\u200bb:2"}, two},
		{[]string{"unix//run/lock.sock"}, []string{"unix//run/lock.sock"}}, {[]string{"/run/lock.sock"}, []string{"unix//run/lock.sock"}},
		{[]string{"unix:///run/lock.sock"}, []string{"unix//run/lock.sock"}}, {[]string{"unix:/run/lock.sock"}, []string{"unix//run/lock.sock"}},
		{[]string{`"/run/lock.sock"`}, []string{"unix//run/lock.sock"}}, {[]string{"unix/my lock;1.sock,a:1"}, []string{"unix/my lock;1.sock", "a:1"}},
		{[]string{"unix/my lock.sock", "a:1"}, []string{"unix/my lock.sock", "a:1"}},
	} {
		if got, err := Addresses(c.texts...); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q: %q (%v), want %q", c.texts, got, err, c.want)
		}
	}
}

func TestAddressesAreRefusedWithWhatToWriteInstead(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": `"" is empty; write host:port`, " \u200b": "is empty; write host:port",
		"a:1,": `"a:1,": there is no address on one side of a comma; write one there, or leave the comma out`, ",a": "on one side of a comma", "a,,b": "on one side of a comma", "a;": "on one side of a comma",
		"a|b": `"a|b": the character | cannot be in an address; write host:port`, "löck": "the character ö (U+00F6) cannot be in an address", "h:1/x": "the character / cannot be in an address",
		":7301": "there is no host before the port", "h:": "there is no port behind the colon", "h:x": "the port is not a number from 1 to 65535", "h:0": "from 1 to 65535", "h:65536": "from 1 to 65535",
		"h:1-3": "the port is a range; write one port", "::1": "with an IPv6 address in brackets, as [::1]:7301", "::1:7301": "in brackets", "[::1": "in brackets", "h 7301": `"7301": a port needs its host; write host:7301`,
		"10.0.0.256:1": "the host is no IPv4 address", "-h:1": "the host is neither a name nor an IP address", "unix/": "has no path; write unix//run/lock.sock", "unix://": "has no path",
		"http://h": "has no port; write h:7301", "https://h:1": "an address does not turn TLS on; write h:1, and TLS as an option of its own", "redis://h:1": "lock servers do not speak redis; write h:1",
		"|a":                 "the character | cannot be in an address",
		"http://me:hush@h:1": "has a name or a password before an @", ",http://me:hush@h:1": "list: there is no address on one side of a comma",
	} {
		got, err := Addresses(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %q, error %v, want %s", text, got, err, want)
		}
	}
	if _, err := Addresses(); err == nil {
		t.Error("no address is taken for one")
	}
	if _, err := Addresses("a:1", ""); err == nil {
		t.Error("an empty address beside another one is passed over")
	}
}

func TestASpaceInOneAddressIsNamed(t *testing.T) {
	t.Parallel()
	if got, err := Address("lock a:1"); err == nil || !strings.Contains(err.Error(), "cannot be in an address") {
		t.Errorf("got %q, error %v", got, err)
	}
}

func TestOnlyLoopbackAndSocketsAreOnThisMachine(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{
		"localhost:1": false, "127.0.0.2:1": false, "[::1]:1": false, "[::ffff:127.0.0.1]:1": false,
		"unix//run/lock.sock": false, "unix//run/lock:1": false,
		"lock-a:1": true, "192.0.2.1:1": true, "[2001:db8::1]:1": true,
	} {
		if got := IsElsewhere(addr); got != want {
			t.Errorf("IsElsewhere(%q) = %t", addr, got)
		}
	}
}

// FuzzAddresses: what is returned can be dialled, and means itself.
func FuzzAddresses(f *testing.F) {
	for _, text := range []string{"a:1, b:2", "[::1];10.0.0.1", "unix//run/x y.sock,tcp://h", "“ａ：１”", "http://h:1/", "a,", "1.2.3.4.5:1", "::1", "a@b:1", "unix:/x"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		addrs, err := Addresses(text)
		if (err == nil) != (len(addrs) > 0) {
			t.Fatalf("%q: %q, error %v", text, addrs, err)
		}
		for _, addr := range addrs {
			if again, err := Address(addr); err != nil || again != addr {
				t.Fatalf("%q has %q, which means %q (%v)", text, addr, again, err)
			}
		}
	})
}

func TestAddressesAreTheSameHoweverTheyAreListed(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(22, 1))
	known := []string{"lock-a.example.com:7301", "10.0.0.1:99", "[2001:db8::1]:7301", "localhost:1", "unix//run/lock.sock"}
	between := []string{",", ", ", " , ", ";", "，", "、", ",\n", " ,\u00a0"}
	around := []string{"", " ", "\t", "\r\n", "\u200b", "\ufeff"}
	for range 2000 {
		var want []string
		var text strings.Builder
		for i := range 1 + random.IntN(4) {
			addr := known[random.IntN(len(known))]
			if i > 0 {
				text.WriteString(between[random.IntN(len(between))])
			}
			text.WriteString(around[random.IntN(len(around))] + addr + around[random.IntN(len(around))])
			want = append(want, addr)
		}
		if strings.HasPrefix(trim(text.String()), "unix/") {
			continue // a path may have any of these in it
		}
		if got, err := Addresses(text.String()); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q: %q (%v), want %q", text.String(), got, err, want)
		}
	}
}

func TestDurationsMeanWhatPeopleType(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"30s": 30 * time.Second, "1m30s": 90 * time.Second, "1.5h": 90 * time.Minute, "250ms": 250 * time.Millisecond, "10µs": 10 * time.Microsecond,
		"1d": day, "1d02h": 26 * time.Hour, "0.1d": 144 * time.Minute, "2w": 14 * day, "0": 0, "0s": 0, "-5s": -5 * time.Second, "+.5s": time.Second / 2,
		"1 week": 7 * day, "2 weeks": 14 * day, strings.Repeat("1s", longestDuration/2): longestDuration / 2 * time.Second,
		" 30 s\r": 30 * time.Second, "“30s”": 30 * time.Second, "5min": 5 * time.Minute, "2 hours 1 minute": 121 * time.Minute, "３０s": 30 * time.Second, "۳۰s": 30 * time.Second, "30\u00a0s\u200b": 30 * time.Second,
	} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%q: %s (%v), want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"30": "it needs a unit: write 30s for seconds", "1.5": "write 1.5s for seconds", "1m30": "30 needs a unit: write 30s for seconds", "0.0": "0.0 needs a unit",
		"": "expected a duration, such as 10s or 1m30s", "soon": "expected a duration", "1.2.3s": `"1.2.3" is no number`, ".s": `"." is no number`,
		"-": "expected a duration", "+": "expected a duration", "inf": "expected a duration", "1" + strings.Repeat("1s", longestDuration/2): "expected a duration",
		"29": "it needs a unit", "1 30s": "1 needs a unit", "999999999.5h": "it is too long",
		"5M": `there is no unit "M"; write ms, s, m, h or d, such as 1m30s`, "1,5h": "it has a comma in it; write a point", "999999999h": "it is too long", "200000d": "it is too long", "200y": `there is no unit "y"`,
	} {
		if got, err := Duration(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %s, error %v, want %s", text, got, err, want)
		}
	}
}

// FuzzDuration: what Go reads is read as Go does, and what is read can be written.
func FuzzDuration(f *testing.F) {
	for _, text := range []string{"1h2m3.5s", "-1.5h", "+5us", "0", "1d02h", "30", "1e3s", ".5s", "5.s", "9223372036854775807ns", "1 day 2 h"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Duration(text)
		if want, goErr := time.ParseDuration(text); goErr == nil && len(text) <= longestDuration && want > -1<<63 && (err != nil || got != want) {
			t.Fatalf("%q: %s (%v), want %s", text, got, err, want)
		}
		if again, goErr := Duration(got.String()); err == nil && (goErr != nil || again != got) {
			t.Fatalf("%q is %s, which is %s (%v)", text, got, again, goErr)
		}
	})
}

func TestSecretsMeanWhatPeopleKeep(t *testing.T) {
	t.Parallel()
	const secret = "SBQMZ3XUVYEPNKMZ5O2J4YTI4A=="
	windows := string([]byte{0xff, 0xfe})
	for _, unit := range utf16.Encode([]rune("LOCK_X=" + secret + "\r\n")) {
		windows += string([]byte{byte(unit), byte(unit >> 8)})
	}
	for _, text := range []string{
		secret, secret + "\n", " " + secret + "\r\n", "\ufeff" + secret, `"` + secret + `"`, "“" + secret + "”", "'" + secret + "'\n", secret + "\u200b\u00a0",
		"LOCK_X=" + secret, "LOCK_X=" + secret + "\ntoken_sha256 abc\n", "export LOCK_X='" + secret + "'\r\n", "\ufeffLOCK_X=\"" + secret + "\"", "LOCK_X: " + secret,
		"# a comment\nLOCK_ADDR=a:1\nLOCK_X = " + secret + "\n", `$env:LOCK_X="` + secret + `"`, "LOCK_X " + secret, "# a comment\rlock_x=" + secret + "\r", windows,
	} {
		if got := Value("LOCK_X", text); got != secret {
			t.Errorf("%q has the secret %q", text, got)
		}
	}
	for _, text := range []string{"LOCK_XY=" + secret, "a b", `a"b"`, `"a`, "", `"`} {
		if got := Value("LOCK_X", text); got != text {
			t.Errorf("%q has the secret %q", text, got)
		}
	}
}

func TestWhatDoesNotBelongToAWordIsNamed(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		"backup/db,": "the character ,", "a,b": "the character ,", "“backup/db”": "the character “ (U+201C)", "'x'": "the character '", "x、y": "the character 、 (U+3001)",
		"０": "the character ０ (U+FF10)", "a\u200bb": "an invisible character (U+200B)", "１": "the character １ (U+FF11)", "backup/＊": "the character ＊ (U+FF0A)", "می\u200c\u200c": "an invisible character (U+200C)",
	} {
		if got := Stray(word, ","); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
	for _, word := range []string{"backup/db", "o'brien/x", "l’été", "日本/鍵", "می\u200cخواهم", "سال/۱۴۰۳", "{env.PREFIX}*", "größe", "a:b;c=1", "👩‍🚀", ""} {
		if got := Stray(word, ","); got != "" {
			t.Errorf("%q: %s", word, got)
		}
	}
}
