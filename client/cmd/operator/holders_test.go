package operator

import (
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestChosenNameCannotPassForIdentity(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"billing", "billing@corp"} {
		verified, namesake := adminapi.Owner{Identity: name}, adminapi.Owner{ClientName: name}
		if holderName(&verified) == holderName(&namesake) || ownerText(&verified) == ownerText(&namesake) {
			t.Errorf("the identity and the name %s look the same", name)
		}
		got, err := withoutNamesakes([]adminapi.Lock{{Hold: &adminapi.Hold{Holder: namesake}}, {Hold: &adminapi.Hold{Holder: verified}}}, name)
		if err != nil || len(got) != 1 || got[0].Holder != verified {
			t.Errorf("--holder %s selects %d locks, %v; want only the identity's", name, len(got), err)
		}
	}
}

func TestHolderFlagMatchesWholeNames(t *testing.T) {
	t.Parallel()
	o := &adminapi.Owner{Identity: "team", ClientName: "sync@web3"}
	for text, want := range map[string]bool{
		"sync": true, "sync@": true, "sync@web3": true, "team:sync@web3": true, holderName(o): true,
		"": false, "@": false, "syn": false, "sync@web": false, "web3": false, "other:sync@web3": false,
	} {
		if got := o.HasName(text); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

func TestEmptyListNamesItsFilters(t *testing.T) {
	t.Parallel()
	if got := new(list).selection(""); got != "keys" {
		t.Errorf("without filters: got %q", got)
	}
	filtered := list{holder: "web1", waiting: true}
	wantParts(t, filtered.selection("gpu/"), `under "gpu/"`, `client "web1"`, "with waiters")
}

func TestSemaphoreSaysHowFullItIs(t *testing.T) {
	t.Parallel()
	pool := adminapi.Lock{Key: adminapi.KeyOf("pool"), Holders: 5, Hold: &adminapi.Hold{Sharing: adminapi.Sharing{Kind: adminapi.KindSemaphore, MaxHolders: 5}}}
	locks := []adminapi.Lock{pool, {Holders: 1, Hold: &adminapi.Hold{}}, {}}
	if got := semaphoreLines(locks); got != "semaphore pool: 5 of 5 in use\n" {
		t.Errorf("got %q", got)
	}
	wantParts(t, describe(&pool, false), "holders   5\n", "in use    5 of 5\n")
	wantParts(t, new(screen).table(lockRows(locks)...), " 1-of-5", " and 4 more") // Scripts read these.
}

func TestDenialsNameTheRuleAndTellUnicodeFormsApart(t *testing.T) {
	t.Parallel()
	wantParts(t, new(screen).table(denialRows([]adminapi.Denial{
		{Key: adminapi.KeyOf("caf\u00e9"), Reason: "wrong-limit", Rule: "limit 5 caf*"}, {Key: adminapi.KeyOf("cafe\u0301 2")},
	})...), "\ncaf\u00e9 ", "wrong-limit (rule: limit 5 caf*)", `"cafe\u0301\x202"`)
}

func TestQueueOfAPoolIsNotListedAsAFreeKey(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{"gpu/{0..3}": "a pool", "gpu/0": "none"} {
		wantParts(t, keyRows(&adminapi.Lock{Key: adminapi.KeyOf(key), Waiters: 1})[0][1].text, want)
	}
}

func TestNoteOfOneAmongEqualHoldersNamesItsToken(t *testing.T) {
	t.Parallel()
	var holds []adminapi.Hold
	for i, note := range []string{"", "alice", "bob"} {
		holds = append(holds, adminapi.Hold{Token: uint64(101 + i), Holder: adminapi.Owner{ClientName: "proxy@web1", Note: note}})
	}
	gpu := &adminapi.Lock{Key: adminapi.KeyOf("gpu"), Holders: len(holds), HoldList: &adminapi.HoldList{Holds: holds}}
	wantParts(t, new(screen).holderTable(gpu, len(holds)),
		`token 102: note of "proxy@web1": "alice"`, `token 103: note of "proxy@web1": "bob"`)
}
