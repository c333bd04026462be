package lockcore

import "time"

// monitoredKey is a key whose grants the table notes. token is 0 unless one awaits TakeGrants.
type monitoredKey struct {
	key     string
	token   uint64
	granted Instant
	// decided is the last grant that this table made itself. It has no token once it is taken.
	decided   Held
	decidedAt Instant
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

// noteDecided is noteGrant for a grant that this table makes itself.
func (t *Table) noteDecided(holder *lock) {
	for i := range t.monitored {
		if m := &t.monitored[i]; m.key == string(t.key(holder)) {
			m.decided, m.decidedAt = Held{Token: holder.token, Owner: t.locks.owner(holder), Limit: t.limitOf(holder)}, holder.granted
			t.noteGrant(holder)
		}
	}
}

// TakeDecided offers the last grant that the table itself made of each monitored key, until take
// returns true. held reports whether that grant still holds the key.
func (t *Table) TakeDecided(now Instant, take func(grant Held, held bool) bool) {
	for i := range t.monitored {
		if m := &t.monitored[i]; m.decided.Token != 0 {
			grant := m.decided
			grant.Key, grant.Age = []byte(m.key), t.ageTime(now).Since(m.decidedAt)
			if h := t.holderAfter(t.locks.find(grant.Key), grant.Token-1); take(grant, h != nil && h.token == grant.Token) {
				m.decided = Held{}
			}
		}
	}
}
