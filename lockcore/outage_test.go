package lockcore

import (
	"testing"
	"time"
)

func TestOnlyTheExpiryOfAFinalLeaseIsPlanned(t *testing.T) {
	t.Parallel()
	for _, finals := range [][]bool{{false}, {true}, {true, false}, {false, true}} {
		table, _, _, token := withHolder(t)
		for _, final := range finals {
			table.Keep(0, &Keep{Token: token, Lease: time.Second, Key: []byte("key"), Final: final})
		}
		effects := table.Tick(Instant(time.Second))
		if want := finals[len(finals)-1]; len(effects) != 1 || effects[0].Kind != Expired || effects[0].Planned != want {
			t.Errorf("after the renewals %v: got %+v, want an expiry with Planned %t", finals, effects, want)
		}
	}
}

func TestOutageAgesOnlyTheHoldersBeforeIt(t *testing.T) {
	t.Parallel()
	table, _, _, _ := withHolder(t)
	table.AddOutage(time.Minute)
	table.Acquire(0, &Acquire{Conn: 1, Owner: &Owner{}, Lease: time.Hour, Key: []byte("later")})
	for key, age := range map[string]time.Duration{"key": time.Minute, "later": 0} {
		if seen, _, _ := table.Look(0, []byte(key), 0); seen.Age != age || seen.Left != time.Hour {
			t.Errorf("%s: got the age %s and %s left, want %s and an hour", key, seen.Age, seen.Left, age)
		}
	}
}

func TestFinalLeaseStaysFinalInACopyAndIsNotProlonged(t *testing.T) {
	t.Parallel()
	table, _, _, token := withHolder(t)
	held := Held{Key: []byte("key"), Token: token, Owner: &Owner{}, Lease: time.Hour, Left: time.Second, Final: true}
	if err := table.FollowGrant(0, &held); err != nil {
		t.Fatal(err)
	}

	table.ProlongUnlessFinal(0, func(lease time.Duration) time.Duration { return lease })
	if seen, _, _ := table.Look(0, held.Key, 0); !seen.Final || !IsFinal(seen.Lease) || seen.Left != time.Second {
		t.Errorf("got %+v, want a final lease with a second left", seen.Held)
	}
}
