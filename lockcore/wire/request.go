package wire

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"time"
)

// Request is one line from a client.
type Request struct {
	Op Op
	// Final is the fact "final" of R and K, which needs [AbilityFinal]. See [Request.IsFinal].
	Final bool
	// Extend is the fact "extend" of K, which needs [AbilityExtend]. Such a renewal never shortens the lease.
	Extend bool
	// Why is the fact "why" of Q, which needs [AbilityWhy]. It asks about the client's own waiter, and gets [KindWhy].
	Why bool
	// Outcome is the fact "outcome" of R and of a final K, which needs [AbilityOutcome]. See also [OutcomeUnstarted].
	Outcome Outcome
	// Manual is the fact "manual" of R, which needs [AbilityFacts]. It says that a person typed the release.
	Manual bool
	// Ranked is the fact "rank" of OpWho, which needs [AbilityRank]. It asks for the rank of Token. See [Details].
	Ranked bool
	// Limit in A is the most holders that the acquire tolerates, itself included: up to MaxLimit, or
	// Unlimited. 0 and 1 mean an exclusive lock, for which the parser always gives 0. In OpWho it is
	// the limit of the acquire whose obstacle the client asks for.
	// In K it is the fact "raise", which needs [AbilityRaise]: the holder's new limit, if that is greater.
	Limit uint32
	// Monitor turns a Q into the declaration of a job. Its reply says nothing about the holders.
	Monitor Monitor
	// Tag is chosen by the client and repeated in the reply. Zero means no tag.
	Tag uint64
	// Client is the client ID in H.
	Client []byte
	// N is the number of a connection, in H and X.
	N uint64
	// AccessToken authenticates the client in H. It is optional and unrelated to Token.
	AccessToken []byte
	// Token is the fencing token in R and K, and in an OpWho with Ranked.
	Token uint64
	// Lease is the requested lease in A and K. It is at least a millisecond.
	Lease time.Duration
	// Wait is the wait in A: Try, Forever or a time in between.
	Wait time.Duration
	// Target in C is the tag of the acquire to cancel.
	Target uint64
	// Key is the last field of A, R, K, C and Q, as it was sent.
	Key []byte

	// Members turns an A or C into a request for a pool, which needs [AbilityPools]. Each is a line of its own
	// before the request. So ParseRequest returns them one by one, as OpList with Key, Limit and Excluded.
	Members []Member
	// Take is the fact "take" of A: how many of the members it needs. 0 means one.
	Take int
	// MaxQueue is the fact "queue" of A if Bounded is set, which needs [AbilityQueue]. The acquire is refused
	// if it would have to wait behind that many others.
	MaxQueue uint32
	Bounded  bool
	// Offer is the fact "offer" of A, which needs [AbilityOffer]. The waiter gets [KindOffered] at its turn.
	Offer bool
	// Recheck is the fact "recheck" of A. It asks for an offer from time to time, because the limits of the
	// members can change.
	Recheck bool
	// Excluded in L is as in [Member].
	Excluded bool
	// Note is the fact "note" of A, which needs [AbilityNote]. It must pass [CheckNote]. It is nil without a
	// note. A string would make the struct too large to be cleared quickly, which costs every request.
	Note *string
}

// ParseRequest parses one line without its LF, and drops one trailing CR. Client, AccessToken and
// Key alias the line. The caller must enforce MaxLine.
//
// An error has one of two types. A [Code] means that the request must be refused, and Op, Tag,
// Target and Key are set for the reply. After a [Malformed] r is undefined, and the rest of the
// connection cannot be trusted. If a line has several faults, the order of precedence is malformed,
// bad-key, bad-lease, bad-limit, bad-wait.
func ParseRequest(line []byte, r *Request) error {
	*r = Request{}
	s := scan(line)
	if len(s.rest) == 0 || !isOp(s.rest[0]) && Op(s.rest[0]) != OpList {
		return wantOp
	}
	r.Op = Op(s.rest[0])
	tag, malformed := s.head()
	if malformed != "" {
		return s.requestWithFacts(line, r)
	}
	r.Tag = tag
	return s.fields(r)
}

// fields parses the fields after the op and its tag.
func (s *scanner) fields(r *Request) error {
	switch r.Op {
	case OpAcquire:
		return s.acquire(r)
	case OpRelease:
		return s.release(r)
	case OpKeep:
		return s.keep(r)
	case OpCancel:
		return s.cancel(r)
	case OpQuery:
		return s.key(r, true, wantQuery)
	case OpHello:
		return s.hello(r)
	case OpGiveUp:
		return s.giveUp(r)
	case OpList:
		return s.member(r)
	default:
		return s.ping()
	}
}

// These texts are sent to clients in "E malformed".
const (
	wantOp      Malformed = "expected one of H X A R K C Q P, then # and a tag, or a space"
	wantTag     Malformed = "expected a tag from 1 to 2^64-1 after #, without leading zeros"
	wantAcquire Malformed = "expected A <lease> <wait> <key>"
	wantRelease Malformed = "expected R <token> <key>"
	wantKeep    Malformed = "expected K <token> <lease> <key>"
	wantCancel  Malformed = "expected C <tag> <key>"
	wantQuery   Malformed = "expected Q <key>"
	wantHello   Malformed = "expected H <client-id> <n>, the id 16 to 64 of A-Z a-z 0-9 . _ -, n from 1"
	wantAccess  Malformed = "expected H <client-id> <n> <access-token>, 24 to 256 visible characters"
	wantGiveUp  Malformed = "expected X <n>, n from 1"
	wantPing    Malformed = "expected P and nothing more"
	keyTooLong  Malformed = "key too long"
)

func (s *scanner) acquire(r *Request) error {
	lease, ok1 := s.field()
	wait, ok2 := s.field()
	if err := s.key(r, ok1 && ok2, wantAcquire); err != nil {
		return err
	}
	if r.Lease = parseTime(lease); r.Lease < time.Millisecond {
		// Looking for a limit only now keeps exclusive acquires fast.
		if err := parseLeaseAndLimit(lease, r); err != nil {
			return err
		}
	}
	if r.Wait = parseWait(wait); r.Wait == invalid {
		return CodeBadWait
	}
	return nil
}

func (s *scanner) release(r *Request) error {
	token, ok := s.spacedNumber()
	r.Token = token
	return s.key(r, ok, wantRelease)
}

func (s *scanner) keep(r *Request) error {
	token, ok1 := s.spacedNumber()
	lease, ok2 := s.field()
	r.Token = token
	if err := s.key(r, ok1 && ok2, wantKeep); err != nil {
		return err
	}
	if token == 0 && string(lease) == whoWord {
		r.Op = OpWho
		return nil
	}
	if token == 0 && bytes.HasPrefix(lease, []byte(whoWord+"/")) {
		r.Op = OpWho
		return parseLimit(lease[len(whoWord+"/"):], r)
	}
	if token == 0 && string(lease) == readyWord {
		r.Op = OpReady
		return nil
	}
	if token == 0 && string(lease) == canWord {
		r.Op = OpCan
		return nil
	}
	if r.Lease = parseTime(lease); r.Lease < time.Millisecond {
		return CodeBadLease
	}
	return nil
}

func (s *scanner) cancel(r *Request) error {
	target, ok := s.spacedNumber()
	r.Target = target
	return s.key(r, ok && target != 0, wantCancel)
}

func (s *scanner) hello(r *Request) error {
	id, ok1 := s.field()
	n, ok2 := s.spacedNumber()
	if !ok1 || !ok2 || n == 0 || !isClientID(id) {
		return wantHello
	}
	if s.spaced && !IsAccessToken(s.rest) {
		return wantAccess
	}
	r.Client, r.N, r.AccessToken = id, n, s.rest
	return nil
}

func (s *scanner) giveUp(r *Request) error {
	n, ok := s.lastNumber()
	if !ok || n == 0 {
		return wantGiveUp
	}
	r.N = n
	return nil
}

func (s *scanner) ping() error {
	if s.spaced || len(s.rest) > 0 {
		return wantPing
	}
	return nil
}

// key parses the rest of the line as the key. It returns want if the key is missing or the earlier
// fields were malformed.
func (s *scanner) key(r *Request, fieldsOK bool, want Malformed) error {
	if !fieldsOK || !s.spaced {
		return want
	}
	r.Key = s.rest
	switch {
	case len(r.Key) > MaxKey:
		return longKey(r)
	case len(r.Key) == 0, hasNULOrCR(r.Key):
		return CodeBadKey
	}
	return nil
}

// maxShortKey is the length up to which a call of bytes.IndexByte takes longer than its search.
const maxShortKey = 48

func hasNULOrCR(key []byte) bool {
	if len(key) >= 8 && len(key) <= maxShortKey {
		// Subtracting sets the high bit of a byte up to CR, unless it was set before.
		const limit = ('\r' + 1) * eachByte
		word := binary.LittleEndian.Uint64(key[len(key)-8:])
		low := (word - limit) &^ word
		for rest := key; len(rest) > 8; rest = rest[8:] {
			word = binary.LittleEndian.Uint64(rest)
			low |= (word - limit) &^ word
		}
		if low&(0x80*eachByte) == 0 {
			return false
		}
	}
	return bytes.IndexByte(key, 0) >= 0 || bytes.IndexByte(key, '\r') >= 0
}

// maxRefusedKey is the length of the longest key that any refusal can repeat within MaxLine.
const maxRefusedKey = MaxLine - len("E#18446744073709551615 C too-many-waiters 18446744073709551615 \r\n")

// longKey returns the error for an oversized key. The line is malformed if the refusal might not
// fit a line.
func longKey(r *Request) error {
	if len(r.Key) > maxRefusedKey {
		return keyTooLong
	}
	return CodeBadKey
}

func isClientID(id []byte) bool {
	if len(id) < MinClientID || len(id) > MaxClientID {
		return false
	}
	for _, b := range id {
		if !isClientByte(b) {
			return false
		}
	}
	return true
}

// IsAccessToken reports whether token has a valid length and only visible ASCII characters.
func IsAccessToken[T []byte | string](token T) bool {
	if len(token) < MinAccessToken || len(token) > MaxAccessToken {
		return false
	}
	for i := range len(token) {
		if token[i] <= ' ' || token[i] > '~' {
			return false
		}
	}
	return true
}

func isClientByte(b byte) bool {
	letter := 'a' <= b|0x20 && b|0x20 <= 'z'
	return letter || isDigit(b) || b == '.' || b == '_' || b == '-'
}

// AppendRequest appends the request as a line, including its LF. Times are rounded up to the
// millisecond. A wait of 0 or less becomes try, and a finite wait is capped at MaxWait.
//
// It checks nothing else. In particular, an LF in Key would start another request.
func AppendRequest(dst []byte, r *Request) []byte {
	for i := range r.Members {
		dst = appendMember(append(dst, byte(OpList)), r.Members[i])
	}

	dst = appendHead(dst, r.Op.Letter(), r.Tag)
	if r.Final {
		dst = append(append(dst, factMark), AbilityFinal...)
	}
	if r.Manual {
		dst = append(append(dst, factMark), factManual...)
	}
	if r.Extend {
		dst = append(append(dst, factMark), AbilityExtend...)
	}
	if r.Outcome != 0 {
		dst = appendOutcome(dst, r.Outcome)
	}

	switch r.Op {
	case OpHello:
		dst = appendNumber(append(append(dst, ' '), r.Client...), r.N)
		if len(r.AccessToken) > 0 {
			dst = append(append(dst, ' '), r.AccessToken...)
		}
		return append(dst, '\n')
	case OpGiveUp:
		return append(appendNumber(dst, r.N), '\n')
	case OpPing:
		return append(dst, '\n')
	case OpList:
		return appendMember(dst, Member{Key: r.Key, Limit: r.Limit, Excluded: r.Excluded})
	case OpAcquire:
		dst = appendAcquireFacts(dst, r)
		dst = appendLimit(appendTime(append(dst, ' '), r.Lease), r.Limit)
		dst = appendWait(append(dst, ' '), r.Wait)
	case OpRelease:
		dst = appendNumber(dst, r.Token)
	case OpKeep:
		if r.Limit > 1 {
			dst = appendRaise(dst, r.Limit)
		}
		dst = appendNumber(dst, r.Token)
		dst = appendTime(append(dst, ' '), r.Lease)
	case OpCancel:
		dst = appendNumber(dst, r.Target)
	case OpQuery:
		if r.Why {
			dst = append(append(dst, factMark), AbilityWhy...)
		}
		if r.Monitor != 0 {
			dst = appendMonitor(dst, r.Monitor)
		}
	case OpWho:
		if r.Ranked {
			dst = appendRank(dst, r.Token)
		}
		dst = appendLimit(append(dst, " 0 "+whoWord...), r.Limit)
	case OpReady:
		dst = append(dst, " 0 "+readyWord...)
	case OpCan:
		dst = append(dst, " 0 "+canWord...)
	}
	return appendLast(dst, r.Key)
}

// appendLast appends the last field and the LF. It doubles a trailing CR, because the parser drops
// one. Otherwise an invalid key would arrive as a different, valid key.
func appendLast(dst, field []byte) []byte {
	dst = append(append(dst, ' '), field...)
	if dst[len(dst)-1] == '\r' {
		dst = append(dst, '\r')
	}
	return append(dst, '\n')
}

// appendHead appends an op or the kind of a reply, and the tag.
func appendHead(dst []byte, letter byte, tag uint64) []byte {
	dst = append(dst, letter)
	if tag != 0 {
		dst = strconv.AppendUint(append(dst, '#'), tag, 10)
	}
	return dst
}
