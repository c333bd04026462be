package wire

import (
	"strings"
	"testing"
)

var namedClients = []struct{ name, host, want string }{
	{"nightly-sync", "web3.example.com", "nightly-sync@web3"},
	{"backup.sh", "web3", "backup.sh@web3"},
	{"backup.sh", "", "backup.sh"},
	{"", "web3", ""},
	{" a - b@c\n", "my host", "a-b-c@my-host"},
	{"a\u0161b\xffc", "h", "a-b-c@h"}, // The low byte of U+0161 is a letter.
	{"夜間", "h", "client@h"},
	{"-", "", "client"},
	{keyOf(39), "h", keyOf(39) + "@h"},
	{keyOf(34) + "123456", "h", keyOf(32) + "_123456@h"},
	{"n", keyOf(39), "n@" + keyOf(39)},
	{"invoice-mailer-for-europe", "invoice-mailer-7d9f8b6c5d-x2x7k", "invoice-maile_europe@invoice-maile_-x2x7k"},
}

func TestClientIDCarriesName(t *testing.T) {
	t.Parallel()
	for _, c := range namedClients {
		expectLine(t, ClientName(ClientID(c.name, c.host, client)), c.want)
	}
	expectLine(t, ClientID("sync", "web3", client), "sync.web3."+client)
	expectLine(t, ClientID("", "web3", client), client)
}

func TestOtherClientIDsHaveNoName(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"", ".", "..", client, "a." + client, ".h." + client, "a.h." + client[1:], "a.h.x" + client, client + ".1.2"} {
		if name := ClientName(id); name != "" {
			t.Errorf("%q has the name %q, want none", id, name)
		}
	}
}

func TestDisplayName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"sync@web3": "sync on web3", "sync": "sync", "": "", "\x1b@h": `\x1b on h`} {
		expectLine(t, DisplayName(name), want)
	}
}

func TestWhoIsAnsweredAsKeep(t *testing.T) {
	t.Parallel()
	expectLine(t, reply(Reply{Kind: KindError, Op: OpWho, Code: CodeDenied, Key: []byte("k")}), "E K denied k\n")
	expectLine(t, reply(Reply{Kind: KindMoved, Op: OpWho, Addr: []byte("a:1"), Key: []byte("k")}), "M a:1 K k\n")
}

func FuzzClientID(f *testing.F) {
	for _, c := range namedClients {
		f.Add(c.name, c.host)
	}
	f.Fuzz(func(t *testing.T, name, host string) {
		id := ClientID(name, host, client)
		if !refClient.MatchString(id) || !strings.HasSuffix(id, client) {
			t.Fatalf("%q is not a valid ID with the random part", id)
		}
		shown := ClientName(id)
		if (shown == "") != (name == "") || shown != ClientName(ClientID(name, host, keyOf(22))) {
			t.Errorf("%q has the name %q", id, shown)
		}
	})
}
