package input

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestAddressesAcceptsCommonForms(t *testing.T) {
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
			t.Errorf("Addresses(%q) = %q, %v; want %q", c.texts, got, err, c.want)
		}
	}
}

func TestAddressErrorsGiveAdvice(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": `"" is empty; write host:port`, " \u200b": "is empty; write host:port",
		"a:1,": `"a:1,": there is no address on one side of a comma; write one there, or leave the comma out`, ",a": "on one side of a comma", "a,,b": "on one side of a comma", "a;": "on one side of a comma",
		"a|b": `"a|b": the character | cannot be in an address; write host:port`, "löck": "the character ö (U+00F6) cannot be in an address", "h:1/x": "the character / cannot be in an address",
		":7301": "there is no host before the port", "h:": "there is no port after the colon", "h:x": "the port is not a number from 1 to 65535", "h:0": "from 1 to 65535", "h:65536": "from 1 to 65535",
		"h:1-3": "the port is a range; write one port", "::1": "with an IPv6 address in brackets, as [::1]:7301", "::1:7301": "in brackets", "[::1": "in brackets", "h 7301": `"7301": a port needs its host; write host:7301`,
		"10.0.0.256:1": "the host is not a valid IPv4 address", "-h:1": "the host is neither a name nor an IP address", "unix/": "has no path; write unix//run/lock.sock", "unix://": "has no path",
		"http://h": "has no port; write h:7301", "https://h:1": "an address does not turn TLS on; write h:1, and set the TLS option", "redis://h:1": "lock servers do not speak redis; write h:1",
		"|a":                 "the character | cannot be in an address",
		"http://me:hush@h:1": "has a name or a password before an @", ",http://me:hush@h:1": "list: there is no address on one side of a comma",
	} {
		got, err := Addresses(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("Addresses(%q) = %q, %v; want an error with %s", text, got, err, want)
		}
	}
	if _, err := Addresses(); err == nil {
		t.Error("no addresses: got nil, want an error")
	}
	if _, err := Addresses("a:1", ""); err == nil {
		t.Error("an empty second address: got nil, want an error")
	}
}

func TestAddressRejectsSpace(t *testing.T) {
	t.Parallel()
	if got, err := Address("lock a:1"); err == nil || !strings.Contains(err.Error(), "cannot be in an address") {
		t.Errorf("got %q, %v; want an error about the space", got, err)
	}
}

func TestIsElsewhere(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{
		"localhost:1": false, "127.0.0.2:1": false, "[::1]:1": false, "[::ffff:127.0.0.1]:1": false,
		"unix//run/lock.sock": false, "unix//run/lock:1": false,
		"lock-a:1": true, "192.0.2.1:1": true, "[2001:db8::1]:1": true,
	} {
		if got := IsElsewhere(addr); got != want {
			t.Errorf("IsElsewhere(%q) = %t, want %t", addr, got, want)
		}
	}
}

// FuzzAddresses checks that every returned address parses to itself.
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
				t.Fatalf("%q yields %q, which parses to %q, %v", text, addr, again, err)
			}
		}
	})
}

func TestAddressesAcceptsAnySeparator(t *testing.T) {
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
			t.Fatalf("Addresses(%q) = %q, %v; want %q", text.String(), got, err, want)
		}
	}
}
