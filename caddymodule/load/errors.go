package load

import (
	"fmt"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// RefusedError is returned when the server rejects a request.
type RefusedError struct {
	Op   wire.Op // wire.OpAcquire or wire.OpRelease
	Code wire.Code
	Key  string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the server refused to %s %q: %s", e.Op.Name(), e.Key, e.Code)
}

// Unwrap returns the code.
func (e *RefusedError) Unwrap() error { return e.Code }

// MovedError is returned when the server redirects to another node.
type MovedError struct {
	// Addr is the advertised address of the active node.
	Addr string
}

func (e *MovedError) Error() string {
	return "redirected to the active node " + e.Addr
}

func refusal(r *wire.Reply) error {
	if r.Kind == wire.KindMoved {
		return &MovedError{Addr: string(r.Addr)}
	}
	return &RefusedError{Op: r.Op, Code: r.Code, Key: string(r.Key)}
}
