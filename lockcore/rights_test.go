package lockcore

import (
	"slices"
	"testing"
	"time"
)

// fakeRights allows ending the locks of some identities, and records each call.
type fakeRights struct {
	identities []string
	asked      []string
}

func (o *fakeRights) MayEnd(holder *Owner, key []byte) bool {
	o.asked = append(o.asked, holder.Identity+" "+string(key))
	return slices.Contains(o.identities, holder.Identity)
}

// Renewing needs the same right as releasing, because it can shorten the lease.
func TestTokenAloneCannotEndAnotherIdentitysLock(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	holder := dialAs("backup", "ann", "1")
	token := table.Acquire(0, holder.acquire("k", 1, time.Hour, 0))[0].Token
	for _, identity := range []string{"deploy", ""} {
		rights := &fakeRights{}
		release := &Release{Conn: holder, Token: token, Identity: identity, Rights: rights, Key: []byte("k")}
		keep := &Keep{Conn: holder, Token: token, Lease: 1, Identity: identity, Rights: rights, Key: []byte("k")}
		for _, effects := range [][]Effect{table.Release(0, release), table.Keep(0, keep)} {
			expect(t, effects, Refused)
			if effects[0].Refusal != Denied {
				t.Errorf("%q: got refusal %d, want Denied", identity, effects[0].Refusal)
			}
		}
		if want := []string{"backup k", "backup k"}; !slices.Equal(rights.asked, want) {
			t.Errorf("the rights of %q were asked about %q, want %q", identity, rights.asked, want)
		}
	}
	if left := table.Query(0, &Query{Conn: holder, Key: []byte("k")})[0].Lease; left != time.Hour {
		t.Errorf("the lease ends in %s, want 1h", left)
	}
	rights := &fakeRights{identities: []string{"backup"}}
	expect(t, table.Keep(0, &Keep{Token: token, Lease: 1, Identity: "janitor", Rights: rights, Key: []byte("k")}), Kept)
	expect(t, table.Release(0, &Release{Token: token, Identity: "janitor", Rights: rights, Key: []byte("k")}), Released)
	check(t, table)
}

// A client that has lost its lock gets the real reason, regardless of the new holder's identity.
func TestTokenIsCheckedBeforeRights(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	holder, rights := dialAs("backup", "ann", "1"), &fakeRights{}
	token := table.Acquire(0, holder.acquire("k", 1, time.Hour, 0))[0].Token
	for _, wrong := range []struct {
		key  string
		want Refusal
	}{{"k", Taken}, {"free", NotHeld}} {
		effects := table.Release(0, &Release{Token: token + 1, Identity: "deploy", Rights: rights, Key: []byte(wrong.key)})
		if effects[0].Refusal != wrong.want {
			t.Errorf("release of %q with a wrong token: got refusal %d, want %d", wrong.key, effects[0].Refusal, wrong.want)
		}
	}
	expect(t, table.Release(0, &Release{Token: token, Identity: "backup", Rights: rights, Key: []byte("k")}), Released)
	if len(rights.asked) > 0 {
		t.Errorf("rights were asked about %q", rights.asked)
	}
	check(t, table)
}
