package wire

import (
	"math"
	"slices"
	"time"
)

// Limits of the protocol. A server may set narrower ones for keys and leases.
const (
	// MaxLine is the length of the longest line in bytes, including its line ending.
	MaxLine = 4096
	// MaxKey is the length of the longest key in bytes.
	MaxKey = 1024
	// MinClientID and MaxClientID bound the length of a client id in bytes.
	MinClientID = 16
	MaxClientID = 64
	// MinAccessToken and MaxAccessToken bound the length of an access token in bytes.
	MinAccessToken = 24
	MaxAccessToken = 256
	// MaxWait is the longest finite wait.
	MaxWait = (1 << 31) * time.Second
	// MaxToken is the greatest token that a server issues. It fits an int64.
	MaxToken = 1<<63 - 1
	// PeerPrefix starts a connection between two nodes.
	PeerPrefix = "PEER"
)

// Try means not to wait, and Forever to wait without limit. On the wire they are "try" and "0".
const (
	Try     time.Duration = 0
	Forever time.Duration = math.MaxInt64
)

// Op is the type of a request. Except for OpWho, OpReady and OpCan, it is the first letter of the line.
type Op byte

// The requests.
const (
	OpHello   Op = 'H'
	OpGiveUp  Op = 'X'
	OpAcquire Op = 'A'
	OpRelease Op = 'R'
	OpKeep    Op = 'K'
	OpCancel  Op = 'C'
	OpQuery   Op = 'Q'
	OpPing    Op = 'P'
	// OpWho asks who holds a key. Its line is "K 0 who <key>", which a server that does not know it
	// refuses without closing the connection. A parsed M or E that answers it has OpKeep.
	OpWho Op = 'W'
	// OpReady asks whether the server is active or in sync. Its line is "K 0 ready <key>", for the
	// same reason. The key is ignored.
	OpReady Op = 'Y'
	// OpCan names the client's abilities, and asks for the server's. Its line is "K 0 can <abilities>", for
	// the same reason. Key has the names, separated by spaces, or "-". Any further op gets a letter of its
	// own and an ability.
	OpCan Op = 'F'
	// OpList names a member of the pool that the next request is about. It needs [AbilityPools], and has no reply.
	OpList Op = 'L'
)

// These words take the place of the lease in the lines of OpWho, OpReady and OpCan.
const (
	whoWord   = "who"
	readyWord = "ready"
	canWord   = "can"
)

// Letter returns the letter that begins the op's line, and that names the op in M and E.
func (o Op) Letter() byte {
	if o == OpWho || o == OpReady || o == OpCan {
		return byte(OpKeep)
	}
	return byte(o)
}

func isOp(b byte) bool {
	switch Op(b) {
	case OpHello, OpGiveUp, OpAcquire, OpRelease, OpKeep, OpCancel, OpQuery, OpPing:
		return true
	}
	return false
}

// Name returns the op as a word, such as "acquire".
func (o Op) Name() string { return opNames[o] }

var opNames = map[Op]string{
	OpHello: "hello", OpGiveUp: "give-up", OpAcquire: "acquire", OpRelease: "release", OpKeep: "keep", OpCancel: "cancel",
	OpQuery: "query", OpPing: "ping", OpWho: "who", OpReady: "ready", OpCan: "can", OpList: "list",
}

// hasKey reports whether the op's last field is a key.
func (o Op) hasKey() bool { return o != OpHello && o != OpGiveUp && o != OpPing }

// Code is the reason for a refusal. ParseRequest returns it as the error for a well-formed request
// with an invalid value.
type Code string

// The codes.
const (
	CodeNotHeld        Code = "not-held"
	CodeTaken          Code = "taken"
	CodeBadLease       Code = "bad-lease"
	CodeBadWait        Code = "bad-wait"
	CodeBadKey         Code = "bad-key"
	CodeNeedHello      Code = "need-hello"
	CodeClientInUse    Code = "client-in-use"
	CodeTooManyKeys    Code = "too-many-keys"
	CodeTooManyWaiters Code = "too-many-waiters"
	CodeTooManyConns   Code = "too-many-conns"
	CodeNotReady       Code = "not-ready"
	CodeDenied         Code = "denied"
	CodeRevoked        Code = "cert-revoked"
	CodeBadLimit       Code = "bad-limit"
)

// CodeQueueFull answers only an acquire with [Request.Bounded]. It is no fault, so servers do not count it.
const CodeQueueFull Code = "queue-full"

var codes = [...]Code{
	CodeNotHeld, CodeTaken, CodeBadLease, CodeBadWait, CodeBadKey, CodeNeedHello,
	CodeClientInUse, CodeTooManyKeys, CodeTooManyWaiters, CodeTooManyConns,
	CodeNotReady, CodeDenied, CodeRevoked, CodeBadLimit,
}

// Codes returns all codes that servers count.
func Codes() []Code { return slices.Clone(codes[:]) }

func (c Code) Error() string { return "refused: " + string(c) }

// Malformed is the reason why a line is not a request. The server sends it before it closes the
// connection.
type Malformed string

// Errors that the caller of ParseRequest must detect itself.
const (
	ErrLineTooLong Malformed = "line longer than 4096 bytes"
	ErrHelloFirst  Malformed = "H must be the first request, and only once"
	ErrCutAcquire  Malformed = "an acquire with a tag needs a newline at its end: without one it may be cut off"
)

func (m Malformed) Error() string { return "malformed: " + string(m) }
