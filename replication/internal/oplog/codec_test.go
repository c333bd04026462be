package oplog

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

func TestOwnersAreInternedAndBounded(t *testing.T) {
	var o Owners
	first := o.intern([]byte("anna"), []byte("x"))
	other := o.intern([]byte("bert"), []byte("x"))
	if first == other || first != o.intern([]byte("anna"), []byte("x")) || *first != (lockcore.Owner{Client: "anna", Addr: "x"}) {
		t.Errorf("got %+v and %+v, want one shared owner per client", first, other)
	}
	for i := range maxOwners + 10 {
		o.intern([]byte{byte(i), byte(i >> 8), byte(i >> 16)}, nil)
	}
	if len(o.known) > maxOwners {
		t.Errorf("the cache has %d owners, want at most maxOwners", len(o.known))
	}
}

// This keeps the format compatible, in both directions, with releases that have no identities.
func TestIdentityIsEncodedInAddress(t *testing.T) {
	for _, c := range []struct {
		owner lockcore.Owner
		text  string
	}{
		{lockcore.Owner{Addr: "10.0.0.1:999"}, "\x0c10.0.0.1:999"},
		{lockcore.Owner{Addr: "10.0.0.1:999", Identity: "backup"}, "\x1310.0.0.1:999\x00backup"},
	} {
		text := string(appendOrigin(nil, &c.owner))
		addr, identity := cutOrigin([]byte(text[1:]))
		if text != c.text || string(addr) != c.owner.Addr || string(identity) != c.owner.Identity {
			t.Errorf("%+v is written %q and read %q, %q; want %q", c.owner, text, addr, identity, c.text)
		}
	}
}
