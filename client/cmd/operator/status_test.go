package operator

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestStatusShowsWaitersAndCapacity(t *testing.T) {
	for want, s := range map[string]adminapi.Status{
		"0 keys are held, waiters known only to the active node": {WaitingIsLeast: true},
		"0 keys are held, at least 2 waiters":                    {WaitingIsLeast: true, Waiting: 2},
		"0 keys are held, 0 waiters":                             {},
		"capacity: about 5 keys, limited by a standby's memory":  {Limits: adminapi.Limits{Keys: 5, KeysLimitedBy: "memory of a standby"}},
		"0 of 9 MB used, based on the machine's memory":          {Limits: adminapi.Limits{Keys: 5, KeysLimitedBy: "memory", Memory: 9e6, MemoryFrom: "machine"}},
	} {
		if text := overview(&s); !strings.Contains(text, want) {
			t.Errorf("got %q, want %q", text, want)
		}
	}
	if text := describe(&adminapi.Lock{}, true); !strings.Contains(text, "waiters   only the active node knows") {
		t.Errorf("got %q, want an unknown number of waiters", text)
	}
}
