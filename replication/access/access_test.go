package access

import (
	"crypto/sha256"
	"testing"
	"time"
)

// fakeCert is a certificate with the given fields.
type fakeCert map[Field]bool

func (c fakeCert) Has(f Field) bool { return c[f] }

func (fakeCert) Expires() time.Time { return time.Time{} }

func hashOf(token string) *[sha256.Size]byte {
	sum := sha256.Sum256([]byte(token))
	return &sum
}

func all(right Right) Grant { return Grant{Right: right, Prefix: true} }

func TestGrantCoversItsKeys(t *testing.T) {
	t.Parallel()
	c := &Client{Grants: []Grant{
		{Right: Acquire, Key: "backup/", Prefix: true}, {Right: Query, Key: "deploy"}, {Right: Release | Query, Key: "old", Prefix: true},
	}}
	for _, q := range []struct {
		rights Right
		key    string
		may    bool
	}{
		{Acquire, "backup/", true}, {Acquire, "backup/db", true}, {Acquire, "backup", false}, {Acquire, "Backup/db", false}, {Acquire, "", false},
		{Query, "backup/db", false}, {Acquire | Release, "backup/db", true}, {0, "backup/db", false},
		{Query, "deploy", true}, {Query, "deploy/", false}, {Query, "deplo", false}, {Acquire, "deploy", false},
		{Release, "older", true}, {Query, "old", true}, {Acquire, "old", false},
	} {
		if got := c.May(q.rights, []byte(q.key)); got != q.may {
			t.Errorf("May(%b, %q) = %t, want %t", q.rights, q.key, got, q.may)
		}
	}
	if (*Client)(nil).May(Acquire, []byte("backup/db")) {
		t.Error("a nil client has a right")
	}
}

func TestCredentialsIdentifyClient(t *testing.T) {
	t.Parallel()
	named := Field{"subject.common_name", "backup"}
	rules := NewRules([]Grant{all(Query)}, []Client{
		{Name: "backup", Certificates: []Field{{"san.dns_names", "backup.example.com"}, named}, Grants: []Grant{all(Acquire)}},
		{Name: "deploy", Tokens: [][sha256.Size]byte{*hashOf("old"), *hashOf("new")}},
		{Name: "later", Certificates: []Field{named}, Tokens: [][sha256.Size]byte{*hashOf("new")}},
	})
	for _, c := range []struct {
		name        string
		credentials Credentials
		want        string
	}{
		{"nothing", Credentials{}, ""},
		{"a certificate", Credentials{Certificate: fakeCert{named: true}}, "backup"},
		{"an unknown certificate", Credentials{Certificate: fakeCert{{"subject.common_name", "x"}: true}}, ""},
		{"a token", Credentials{Token: hashOf("old")}, "deploy"},
		{"a token of two clients", Credentials{Token: hashOf("new")}, "deploy"},
		{"a certificate and another's token", Credentials{Certificate: fakeCert{named: true}, Token: hashOf("old")}, "deploy"},
	} {
		client := rules.Identify(&c.credentials)
		if client == nil || client.Name != c.want {
			t.Errorf("%s: got %+v, want %q", c.name, client, c.want)
		} else if !client.May(Query, []byte("k")) {
			t.Errorf("%s: the shared grant does not apply", c.name)
		}
	}
	if client := rules.Identify(&Credentials{Certificate: fakeCert{named: true}, Token: hashOf("guessed")}); client != nil {
		t.Errorf("an unknown token identifies %q, want nil", client.Name)
	}
}

func TestMayDoesNotAllocate(t *testing.T) {
	c := &Client{Grants: []Grant{{Right: Query, Key: "a"}, {Right: Acquire, Key: "backup/", Prefix: true}}}
	key := []byte("backup/db")
	if n := testing.AllocsPerRun(100, func() { c.May(Acquire, key) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
