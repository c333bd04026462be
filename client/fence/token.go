package fence

import (
	"errors"
	"fmt"
	"math"
	"strconv"
)

// MaxToken is the greatest possible fencing token. It fits a signed 64-bit column.
const MaxToken uint64 = math.MaxInt64

// Errors for rejected tokens, to match with [errors.Is].
var (
	// ErrStale means that the resource has seen a greater token, so the caller no longer holds the
	// lock. Retrying with the same token cannot succeed.
	ErrStale = errors.New("stale fencing token")
	// ErrBadToken means that the token is 0, above MaxToken or not a number.
	ErrBadToken = errors.New("not a fencing token")
)

// StaleError describes a stale token. It matches [ErrStale].
type StaleError struct {
	Resource string
	Token    uint64
	// Greatest is the greatest token that the resource is known to have seen. It probably belongs
	// to the current holder and can be used to release that lock. Log it, but do not send it to the
	// rejected caller. If Token is shared, Greatest is the greatest exclusive token.
	Greatest uint64
}

func (e *StaleError) Error() string {
	return fmt.Sprintf("stale fencing token %d for %q: it has seen %d", e.Token, e.Resource, e.Greatest)
}

// Is reports whether target is ErrStale.
func (e *StaleError) Is(target error) bool { return target == ErrStale }

// ParseToken parses a token in the form used by the protocol and by [Header]: a decimal from 1 to
// [MaxToken] without a sign, spaces or leading zeros. Every error matches [ErrBadToken].
func ParseToken(text string) (uint64, error) {
	token, err := strconv.ParseUint(text, 10, 63)
	if err != nil || text != strconv.FormatUint(token, 10) {
		return 0, fmt.Errorf("%w: not a decimal from 1 to %d", ErrBadToken, MaxToken)
	}
	return token, validateToken(token)
}

func validateToken(token uint64) error {
	if token == 0 || token > MaxToken {
		return fmt.Errorf("%w: %d is not from 1 to %d", ErrBadToken, token, MaxToken)
	}
	return nil
}
