package lockcore

import (
	"slices"
	"time"
)

// monitoredKey is a key whose grants the table notes. token is 0 unless one awaits TakeGrants.
type monitoredKey struct {
	key     string
	token   uint64
	granted Instant
	// decided is the last grant that this table made itself. It has no token once it is taken.
	decided   Held
	decidedAt Instant
}

// sumFilter has one bit for the hash of each monitored key, so that few other grants search those keys.
type sumFilter [64]uint64

func (f *sumFilter) add(sum uint64) { f[sum/64%64] |= 1 << (sum % 64) }

func (f *sumFilter) mayHave(sum uint64) bool { return f[sum/64%64]&(1<<(sum%64)) != 0 }

// Monitor makes the table note the last grant of these keys, also a replayed, restored or merged one.
// It keeps what it has noted about the keys that stay. A grant of one searches them all, so they must be few.
func (t *Table) Monitor(keys []string) {
	earlier := t.monitored
	t.monitored, t.monitoredSums = nil, nil
	for _, key := range keys {
		m := monitoredKey{key: key}
		if i := slices.IndexFunc(earlier, func(e monitoredKey) bool { return e.key == key }); i >= 0 {
			m = earlier[i]
		}
		t.addMonitored(m)
	}
}

func (t *Table) addMonitored(m monitoredKey) {
	if t.monitoredSums == nil {
		t.monitoredSums = new(sumFilter)
	}
	t.monitoredSums.add(t.locks.sum([]byte(m.key)))
	t.monitored = append(t.monitored, m)
}

// MonitorHolder notes the grant of a monitored key's newest holder, if it has one. Use it on a table that
// decides, when the key was granted before the call of Monitor.
func (t *Table) MonitorHolder(key []byte) {
	if l := t.locks.find(key); l != nil && l.held() {
		t.noteDecided(t.holderByToken(l, l.token))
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
