package lockcore

import "time"

// Occupancy sums up some holders of a key.
type Occupancy struct {
	Holders uint32
	// Strictest is the smallest of their limits, and Age the age of the newest. Both are at their maximum
	// if there are no holders.
	Strictest Limit
	Age       time.Duration
}

// Occupancy sums up the holders of a key whose tokens are less than below. It fires no deadlines, and takes
// logarithmic time.
func (t *Table) Occupancy(now Instant, key []byte, below uint64) Occupancy {
	o := Occupancy{Strictest: Unlimited, Age: Forever}
	l := t.locks.find(key)
	if l == nil || !l.held() {
		return o
	}
	if !l.hasGroup() {
		if l.token < below {
			o = Occupancy{1, Exclusive, t.ageTime(now).Since(l.granted)}
		}
		return o
	}

	for s := t.group(l); s != nil; {
		if s.token >= below {
			s = s.left
			continue
		}
		if s.left != nil {
			o.Holders += s.left.size
			o.Strictest = min(o.Strictest, s.left.strictest)
		}
		o.Holders++
		o.Strictest = min(o.Strictest, s.limit)
		o.Age = min(o.Age, t.ageTime(now).Since(s.slot.granted))
		s = s.right
	}
	return o
}
