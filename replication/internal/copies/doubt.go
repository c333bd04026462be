package copies

import "time"

// Doubt says that a node may lack locks that clients still hold. The JSON names are part of the peer
// protocol and of the manifest.
type Doubt struct {
	// Since is when the loss was noticed.
	Since time.Time `json:"Since"`
	Cause string    `json:"Cause"`
	// Wait is how much longer the node grants nothing, because those locks may last so long. It is 0
	// if the node grants anyway.
	Wait time.Duration `json:"Wait,omitempty"`
	// Lasts is the time after Since in which all of those locks expire. An earlier release leaves it 0.
	Lasts time.Duration `json:"Lasts,omitempty"`
}

// Waits reports whether the doubt keeps the node from granting. d may be nil.
func (d *Doubt) Waits() bool { return d != nil && d.Wait > 0 }

// WithoutWait returns a doubt about the same loss that lets the node grant.
func (d *Doubt) WithoutWait() *Doubt {
	return &Doubt{Since: d.Since, Cause: d.Cause, Lasts: d.Lasts}
}

// SameLoss reports whether both doubts began as one. d may be nil.
func (d *Doubt) SameLoss(other *Doubt) bool { return d != nil && d.Since.Equal(other.Since) }

// maxCause bounds the bytes of a cause, so that it fits into the manifest.
const maxCause = 896
