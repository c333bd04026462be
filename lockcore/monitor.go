package lockcore

import "time"

// monitoredKey is a key whose grants the table notes. token is 0 unless one awaits TakeGrants.
type monitoredKey struct {
	key     string
	token   uint64
	granted Instant
}

// Monitor makes the table note the last grant of these keys, also a replayed, restored or merged one.
// Every grant compares its key with each of them, so they must be few.
func (t *Table) Monitor(keys []string) {
	t.monitored = nil
	for _, key := range keys {
		t.monitored = append(t.monitored, monitoredKey{key: key})
	}
}

// TakeGrants visits each monitored key that was granted since the last call, with its last grant.
func (t *Table) TakeGrants(now Instant, visit func(key string, token uint64, age time.Duration)) {
	for i := range t.monitored {
		if m := &t.monitored[i]; m.token != 0 {
			visit(m.key, m.token, t.ageTime(now).Since(m.granted))
			m.token = 0
		}
	}
}

func (t *Table) noteGrant(holder *lock) {
	for i := range t.monitored {
		if m := &t.monitored[i]; m.key == string(t.key(holder)) && holder.token > m.token {
			m.token, m.granted = holder.token, holder.granted
		}
	}
}
