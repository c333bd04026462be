package health

import (
	"fmt"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func (j *judge) pools() {
	for _, p := range j.IdlePools {
		summary := "Members of the pool " + adminapi.QuoteKey(p.Raw()) + " idle behind a waiter that needs more than are free."
		load := fmt.Sprintf("%s free and %d waiting, for %s", count(p.Free, "member"), p.Waiters, adminapi.DurationText(p.Lasted))
		j.report(poolIdle, summary, load, adminapi.WaiterText(&p.First)).Keys = []adminapi.Key{p.Key}
	}
}
