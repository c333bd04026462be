package lockcore

import "math"

// Limit is the most holders of its key that an acquire tolerates, itself included.
type Limit uint32

const (
	// Exclusive tolerates no other holder. A table treats the limit 1 the same, and reports it as
	// Exclusive.
	Exclusive Limit = 0
	// Unlimited tolerates any number of holders.
	Unlimited Limit = math.MaxUint32
)

// Shared reports whether the limit tolerates other holders.
func (n Limit) Shared() bool { return n > 1 }

func (n Limit) normal() Limit {
	if n.Shared() {
		return n
	}
	return Exclusive
}
