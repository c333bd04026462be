package load

import (
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/caddylock/caddylock/lockcore/wire"
)

var (
	errMalformed = errors.New("the server could not parse a request")
	errConnAge   = errors.New("the connection reached the server's max_connection_age during the run")
)

// RefusedError is returned when the server rejects a request.
type RefusedError struct {
	Op   wire.Op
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

// isTransient reports whether a node that fails, stops or hands off can cause err.
func isTransient(err error) bool {
	_, moved := errors.AsType[*MovedError](err)
	_, broken := errors.AsType[net.Error](err)
	return moved || broken || errors.Is(err, wire.CodeNotReady) || errors.Is(err, errConnAge) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.ErrClosedPipe)
}

func refusal(r *wire.Reply) error {
	if r.Kind == wire.KindMoved {
		return &MovedError{Addr: string(r.Addr)}
	}
	return &RefusedError{Op: r.Op, Code: r.Code, Key: string(r.Key)}
}
