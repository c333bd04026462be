package oplog

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

type noQuota struct{}

func (noQuota) Take() bool { return true }
func (noQuota) Force()     {}
func (noQuota) Return()    {}

func TestCopyLearnsWhoShortenedALease(t *testing.T) {
	t.Parallel()
	key, holder := []byte("k"), &lockcore.Owner{Client: "anna", Identity: "a"}
	by := lockcore.Owner{Client: "bert", Identity: "janitor", Addr: "/run/my locks.sock"}
	kept := lockcore.Effect{Kind: lockcore.Kept, Key: key, Token: 7, Lease: time.Second, Term: time.Second}
	shortened := []lockcore.Effect{
		{Kind: lockcore.Granted, Key: key, Token: 7, Owner: holder, Lease: time.Hour, Term: time.Hour},
		kept,
		{Kind: lockcore.Shortened, Key: key, Token: 7, Owner: holder, Lost: &lockcore.Held{Owner: &by}},
	}
	expiryAfter := func(effects []lockcore.Effect) *lockcore.Effect {
		table := lockcore.NewTable(nil, noQuota{}, lockcore.Limits{})
		for entries, _ := AppendEffects(nil, effects); len(entries) > 0; {
			var e Entry
			var err error
			if entries, err = ReadEntry(entries, &e, new(Owners)); err != nil || e.Apply(0, table) != nil {
				t.Fatalf("cannot replay %+v: %v", e, err)
			}
		}
		return &table.Tick(lockcore.Instant(time.Second))[0]
	}
	if got := expiryAfter(shortened).By(); got == nil || *got != by {
		t.Errorf("the expiry names %+v, want %+v", got, by)
	}
	if got := expiryAfter(append(shortened, kept)).By(); got != nil {
		t.Errorf("after the holder's renewal the expiry names %+v", got)
	}
}
