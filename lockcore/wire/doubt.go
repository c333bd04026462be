package wire

import (
	"fmt"
	"time"
)

// Doubt is the time for which a node still grants nothing, because it may have lost locks. As an error it
// wraps [CodeNotReady].
type Doubt time.Duration

func (d Doubt) Error() string {
	left := (time.Duration(d) + time.Second - 1).Truncate(time.Second)
	return fmt.Sprintf("the server may have lost locks, and grants nothing for another %s, until they have expired; "+
		"'caddylock recover' on it ends the wait (%s)", left, string(CodeNotReady))
}

// Unwrap returns [CodeNotReady].
func (Doubt) Unwrap() error { return CodeNotReady }

// Explain returns the error for a reply with these details and the code. d may be nil.
func (d *Details) Explain(code Code) error {
	if d != nil && d.Doubt > 0 && code == CodeNotReady {
		return d.Doubt
	}
	return code
}
