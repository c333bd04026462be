package wire

import "time"

// Kind is the first letter of a reply.
type Kind byte

// The replies.
const (
	KindHello     Kind = 'H'
	KindGaveUp    Kind = 'X'
	KindGranted   Kind = 'A'
	KindTimeout   Kind = 'T'
	KindReleased  Kind = 'R'
	KindKept      Kind = 'K'
	KindCancelled Kind = 'C'
	KindQueried   Kind = 'Q'
	KindWho       Kind = 'W'
	KindCan       Kind = 'F'
	KindPong      Kind = 'P'
	KindMoved     Kind = 'M'
	KindError     Kind = 'E'
	// KindOffered tells a waiter that its turn has come, and that it must resend its acquire.
	KindOffered Kind = 'O'
	// KindMembers grants members of a pool. See [Reply.Grants].
	KindMembers Kind = 'G'
	// KindWhy describes the client's own waiter. See [Request.Why].
	KindWhy Kind = 'B'
)

// Role is a node's role as reported to clients.
type Role byte

// The roles.
const (
	RoleActive Role = iota + 1
	RoleStandby
)

func (r Role) String() string {
	if r == RoleActive {
		return "active"
	}
	return "standby"
}

// version is the protocol version in the reply to H.
const version = "lock/1"

// Reply is one line from a server.
type Reply struct {
	Kind Kind
	// Tag is the request's tag, or 0.
	Tag uint64
	// Op is the op of the request that M or E answers. It is 0 in the notice M and in "E
	// malformed".
	Op Op
	// Removed in B reports whether an operator has recently removed a waiter that the client had for the key.
	Removed bool
	// Place in B counts from 1. It is 0 if the client does not wait for the key.
	Place uint32
	// Token is set in A, R, K, Q and W. In Q and W it is 0 if the key is free.
	Token uint64
	// Left is the remaining lease in Q. It is rounded up to the millisecond when written.
	Left time.Duration
	// Waiters is the number of waiters in Q and B.
	Waiters int
	// Holders is the number of holders in W. If it is positive and Token is 0, W is about waiters instead.
	Holders int
	// Age and Name in W describe the longest-standing holder: the time since its grant, and its
	// [ClientName]. An unknown name is empty here and "-" on the wire.
	Age  time.Duration
	Name []byte
	// Target is the tag of the acquire to cancel, in C and in an M or E that answers C.
	Target uint64
	// N is the connection number in X.
	N uint64
	// Role and Active are set in H. Active is the active node's address, "-" for this node, or "?"
	// if none is known.
	Role   Role
	Active []byte
	// Addr is the active node's address in M. It is "-" in the notice to reconnect to the same
	// address.
	Addr []byte
	// Generation is set in H and in the notice M.
	Generation uint64
	// Code is the reason in an E that answers a request.
	Code Code
	// Text is the reason in "E malformed", the grants in G, the description in B, or the server's abilities in F.
	// See [Reply.Can].
	Text []byte
	// Key is the request's key. H, X and P have none, so an M or E that answers them has "-" in its
	// place, which is parsed as an empty key.
	Key []byte
	// Details may be set in W, B, F and E.
	Details *Details
}

// AppendReply appends the reply as a line, including its LF. It checks nothing: the key must come
// from ParseRequest, and the fields before it must not contain a space or LF. The line then fits
// MaxLine if its address has at most 3,000 bytes.
func AppendReply(dst []byte, r *Reply) []byte {
	dst = appendHead(dst, byte(r.Kind), r.Tag)
	switch r.Kind {
	case KindGranted, KindReleased, KindKept:
		dst = appendNumber(dst, r.Token)
	case KindCancelled:
		dst = appendNumber(dst, r.Target)
	case KindQueried:
		dst = appendNumber(dst, r.Token)
		dst = appendTime(append(dst, ' '), r.Left)
		dst = appendNumber(dst, uint64(max(0, r.Waiters)))
	case KindTimeout, KindOffered:
	default:
		return appendOther(dst, r)
	}
	return appendLast(dst, r.Key)
}

// AppendGranted is a faster AppendReply for grants, the most frequent reply. Filling in a Reply
// takes longer than formatting it.
func AppendGranted(dst []byte, tag, token uint64, key []byte) []byte {
	return appendLast(appendNumber(appendHead(dst, byte(KindGranted), tag), token), key)
}

// appendOther appends the fields of H, X, W, B, F, G, P, M and E.
func appendOther(dst []byte, r *Reply) []byte {
	if r.Details != nil {
		dst = appendDetails(dst, r.Details)
	}
	switch r.Kind {
	case KindGaveUp:
		dst = appendNumber(dst, r.N)
	case KindHello:
		dst = append(append(dst, ' '), version...)
		dst = append(append(dst, ' '), r.Role.String()...)
		dst = append(append(dst, ' '), r.Active...)
		dst = appendNumber(dst, r.Generation)
	case KindWho:
		return appendWho(dst, r)
	case KindWhy:
		return appendWhy(dst, r)
	case KindCan, KindMembers:
		return appendLast(dst, r.Text)
	case KindMoved:
		return appendMoved(dst, r)
	case KindError:
		return appendError(dst, r)
	}
	return append(dst, '\n')
}

func appendWho(dst []byte, r *Reply) []byte {
	dst = appendNumber(dst, r.Token)
	dst = appendNumber(dst, uint64(max(0, r.Holders)))
	dst = appendTime(append(dst, ' '), r.Age)
	dst = append(append(dst, ' '), r.Name...)
	if len(r.Name) == 0 {
		dst = append(dst, '-')
	}
	return appendLast(dst, r.Key)
}

func appendWhy(dst []byte, r *Reply) []byte {
	removed := uint64(0)
	if r.Removed {
		removed = 1
	}
	dst = appendNumber(dst, uint64(r.Place))
	dst = appendNumber(dst, uint64(max(0, r.Waiters)))
	dst = appendNumber(dst, removed)
	return appendLast(dst, r.Text)
}

func appendMoved(dst []byte, r *Reply) []byte {
	dst = append(append(dst, ' '), r.Addr...)
	if r.Op == 0 {
		return append(appendNumber(dst, r.Generation), '\n')
	}
	return appendAnswered(append(dst, ' ', r.Op.Letter()), r)
}

func appendError(dst []byte, r *Reply) []byte {
	if r.Op == 0 {
		return appendLast(append(dst, " malformed"...), r.Text)
	}
	dst = append(dst, ' ', r.Op.Letter(), ' ')
	return appendAnswered(append(dst, r.Code...), r)
}

// appendAnswered appends the target and key of the request that an M or E answers.
func appendAnswered(dst []byte, r *Reply) []byte {
	if r.Op == OpCancel {
		dst = appendNumber(dst, r.Target)
	}
	if !r.Op.hasKey() {
		return append(dst, " -\n"...)
	}
	return appendLast(dst, r.Key)
}
