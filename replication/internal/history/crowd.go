package history

import (
	"cmp"
	"math/bits"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// levels is the number of levels. From one level to the next, records are four times as frequent.
	levels = 7
	// crowded is the count in one hour from which records are of the last level.
	crowded = 1 << (2 * (levels - 1))
	// crowdSlots is the number of counters for keys, and for clients.
	crowdSlots = 2048
	// programSlots is the number of counters for programs. It is larger, because a client ID soon changes,
	// whereas a program would share the counter of a busy one for good.
	programSlots = 16384
)

// crowd estimates how frequent a record is. It counts the records of this hour that have the same
// kind, a similar length, and the same key or the same client.
//
// That is not enough for a library that notes every lock. The first records of each of its processes
// would count as rare, in every hour, and a fleet has more of those than its team has deploys. So such
// holds are counted by program instead of by client, and an hour lowers that count by only one level. The
// same goes for the refusals that are recorded only for their notes.
type crowd struct {
	until         lockcore.Instant
	keys, clients [crowdSlots]uint16
	programs      [programSlots]uint16
}

// count counts the record of an effect, and returns its level.
func (c *crowd) count(now lockcore.Instant, kind Kind, e *lockcore.Effect, byProgram bool) (level int) {
	if now >= c.until {
		c.beginHour(now)
	}
	class := hash(0, []byte{byte(kind), byte(roughly(e.Age))}) //nolint:gosec // it is at most 32
	key := &c.keys[hash(class, e.Key)%crowdSlots]
	source := &c.clients[hash(class, cmp.Or(e.Owner.Client, e.Owner.Addr))%crowdSlots]
	if byProgram {
		p := programOf(e.Owner)
		source = &c.programs[hash(hash(class, p.identity), p.name)%programSlots]
	}

	// Stop at the last level, or one client's million keys would fill the counters of all keys.
	if max(*key, *source) < crowded {
		*source++
		// A frequent program must not make its keys frequent, because a deploy may take one of them.
		if !byProgram || levelOf(*source) == 0 {
			*key++
		}
	}
	return levelOf(max(*key, *source))
}

func levelOf(count uint16) int { return (bits.Len16(count) - 1) / 2 }

func (c *crowd) beginHour(now lockcore.Instant) {
	hours := 1 + int(now.Since(c.until)/time.Hour)
	for i := range c.programs {
		c.programs[i] >>= 2 * hours
	}
	clear(c.keys[:])
	clear(c.clients[:])
	c.until = now.Add(time.Hour)
}

// program is equal for all processes of one application, on any machine.
type program struct{ identity, name string }

// programOf ignores a number at the end of the client's name, as in "worker-7".
func programOf(o *lockcore.Owner) program {
	name, _, _ := strings.Cut(wire.ClientName(o.Client), "@")
	if name == "" {
		return program{o.Identity, cmp.Or(o.Client, o.Addr)}
	}
	return program{o.Identity, strings.TrimRight(name, "0123456789")}
}

// hash continues an FNV-1a hash. It has no random seed, so that a simulation can be repeated.
func hash[T string | []byte](sum uint32, text T) uint32 {
	for i := range len(text) {
		sum = (sum ^ uint32(text[i])) * 16777619
	}
	return sum ^ sum>>16
}
