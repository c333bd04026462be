package wire

import (
	"bytes"
	"math"
)

// badReply is a parse error. It quotes nothing from the line, so it is safe to log.
type badReply string

func (b badReply) Error() string { return "not a reply of the lock protocol: " + string(b) }

const (
	wantKind       badReply = "expected one of H X A G O T R K C Q W B F P M E, then # and a tag, or a space"
	speaksHTTP     badReply = "the server speaks HTTP, and this may not be the port of a lock server"
	speaksTLS      badReply = "the server speaks TLS, and the client does not"
	wantReplyTag   badReply = "expected a tag from 1 to 2^64-1 after #, without leading zeros"
	wantHelloReply badReply = "expected H lock/1 active|standby <active> <generation>"
	wantGaveUp     badReply = "expected X <n>"
	wantGranted    badReply = "expected A <token> <key>"
	wantTimeout    badReply = "expected T <key>"
	wantOffered    badReply = "expected O <key>"
	wantReleased   badReply = "expected R <token> <key>"
	wantKept       badReply = "expected K <token> <key>"
	wantCancelled  badReply = "expected C <tag> <key>"
	wantQueried    badReply = "expected Q <token> <lease-left> <waiters> <key>"
	wantWho        badReply = "expected W <token> <holders> <age> <name> <key>"
	wantWhy        badReply = "expected B <place> <waiters> <removed> <description>"
	wantCan        badReply = "expected F <abilities>"
	wantPong       badReply = "expected P and nothing more"
	wantMoved      badReply = "expected M <addr> <op> <key> or M <addr> <generation>"
	wantError      badReply = "expected E <op> <code> <key> or E malformed <text>"
)

// ParseReply parses one line without its LF, and drops one trailing CR. The slices in r alias the
// line. After an error r is undefined, and the rest of the connection cannot be trusted.
//
// ParseReply accepts unknown codes and facts, which a newer server may send, and a tag on a line that answers
// no request.
func ParseReply(line []byte, r *Reply) error {
	*r = Reply{}
	s := scan(line)
	if len(s.rest) == 0 {
		return wantKind
	}
	r.Kind = Kind(s.rest[0])
	tag, malformed := s.head()
	if malformed != "" {
		var known facts
		tag, known, malformed = s.headWithFacts(line)
		if r.Kind == KindWho || r.Kind == KindWhy || r.Kind == KindCan || r.Kind == KindError {
			r.Details = known.details.decode()
		}
	}

	switch malformed {
	case "":
		r.Tag = tag
		return s.replyFields(r)
	case wantTag:
		return wantReplyTag
	default:
		return otherProtocol(line)
	}
}

// otherProtocol returns the error for a line that does not start like a reply.
func otherProtocol(line []byte) badReply {
	switch {
	case bytes.HasPrefix(line, []byte("HTTP/")):
		return speaksHTTP
	case bytes.HasPrefix(line, []byte{0x15, 0x03}): // a TLS alert, whose last byte can be an LF
		return speaksTLS
	}
	return wantKind
}

// replyFields parses the fields after the kind and the tag.
func (s *scanner) replyFields(r *Reply) error {
	switch r.Kind {
	case KindHello:
		return s.helloReply(r)
	case KindGaveUp:
		return s.gaveUp(r)
	case KindQueried:
		return s.queried(r)
	case KindWho:
		return s.who(r)
	case KindWhy:
		return s.why(r)
	case KindCan:
		return s.text(r, wantCan)
	case KindMembers:
		return s.text(r, wantGrants)
	case KindOffered:
		return s.replyKey(r, wantOffered)
	case KindPong:
		return s.pong()
	case KindMoved:
		return s.moved(r)
	case KindError:
		return s.errorReply(r)
	case KindGranted:
		return s.numberAndKey(r, &r.Token, wantGranted)
	case KindReleased:
		return s.numberAndKey(r, &r.Token, wantReleased)
	case KindKept:
		return s.numberAndKey(r, &r.Token, wantKept)
	case KindCancelled:
		return s.numberAndKey(r, &r.Target, wantCancelled)
	case KindTimeout:
		return s.replyKey(r, wantTimeout)
	default:
		return wantKind
	}
}

func (s *scanner) numberAndKey(r *Reply, number *uint64, want badReply) error {
	var ok bool
	if *number, ok = s.spacedNumber(); !ok {
		return want
	}
	return s.replyKey(r, want)
}

func (s *scanner) replyKey(r *Reply, want badReply) error {
	if !s.spaced || len(s.rest) == 0 {
		return want
	}
	r.Key = s.rest
	return nil
}

func (s *scanner) helloReply(r *Reply) error {
	protocol, ok1 := s.field()
	role, ok2 := s.field()
	active, ok3 := s.field()
	generation, ok4 := s.lastNumber()
	r.Role, r.Active, r.Generation = roleOf(role), active, generation
	if !ok1 || !ok2 || !ok3 || !ok4 || r.Role == 0 || string(protocol) != version {
		return wantHelloReply
	}
	return nil
}

// roleOf returns 0 for an unknown role.
func roleOf(word []byte) Role {
	switch string(word) {
	case "active":
		return RoleActive
	case "standby":
		return RoleStandby
	}
	return 0
}

func (s *scanner) gaveUp(r *Reply) error {
	var ok bool
	if r.N, ok = s.lastNumber(); !ok {
		return wantGaveUp
	}
	return nil
}

func (s *scanner) queried(r *Reply) error {
	token, ok1 := s.spacedNumber()
	field, ok2 := s.field()
	waiters, ok3 := s.spacedNumber()
	left := parseTime(field)
	if !ok1 || !ok2 || !ok3 || left == invalid || waiters > math.MaxInt {
		return wantQueried
	}
	r.Token, r.Left, r.Waiters = token, left, int(waiters)
	return s.replyKey(r, wantQueried)
}

func (s *scanner) who(r *Reply) error {
	token, ok1 := s.spacedNumber()
	holders, ok2 := s.spacedNumber()
	field, _ := s.field()
	name, ok3 := s.field()
	age := parseTime(field)
	if !ok1 || !ok2 || !ok3 || age == invalid || holders > math.MaxInt {
		return wantWho
	}
	r.Token, r.Holders, r.Age = token, int(holders), age
	if string(name) != "-" {
		r.Name = name
	}
	return s.replyKey(r, wantWho)
}

func (s *scanner) why(r *Reply) error {
	place, ok1 := s.spacedNumber()
	waiters, ok2 := s.spacedNumber()
	removed, ok3 := s.spacedNumber()
	if !ok1 || !ok2 || !ok3 || place > math.MaxInt32 || waiters > math.MaxInt32 || removed > 1 {
		return wantWhy
	}
	r.Place, r.Waiters, r.Removed = uint32(place), int(waiters), removed == 1
	return s.text(r, wantWhy)
}

func (s *scanner) text(r *Reply, want badReply) error {
	if len(s.rest) == 0 {
		return want
	}
	r.Text = s.rest
	return nil
}

func (s *scanner) pong() error {
	if s.spaced || len(s.rest) > 0 {
		return wantPong
	}
	return nil
}

// moved parses M. The notice has a digit where a reply has an op.
func (s *scanner) moved(r *Reply) error {
	var ok bool
	if r.Addr, ok = s.field(); !ok || len(s.rest) == 0 {
		return wantMoved
	}
	if isDigit(s.rest[0]) {
		r.Generation, ok = s.lastNumber()
	} else {
		ok = s.answeredOp(r) && s.answeredKey(r)
	}
	if !ok {
		return wantMoved
	}
	return nil
}

func (s *scanner) errorReply(r *Reply) error {
	if text, ok := bytes.CutPrefix(s.rest, []byte("malformed ")); ok {
		r.Text = text
		return nil
	}
	if !s.answeredOp(r) {
		return wantError
	}
	code, ok := s.field()
	if r.Code = codeOf(code); !ok || !s.answeredKey(r) {
		return wantError
	}
	return nil
}

func (s *scanner) answeredOp(r *Reply) bool {
	op, ok := s.field()
	if !ok || len(op) != 1 || !isOp(op[0]) {
		return false
	}
	r.Op = Op(op[0])
	return true
}

// answeredKey parses the target and key in M and E. The key may be empty, because bad-key repeats
// it as sent.
func (s *scanner) answeredKey(r *Reply) bool {
	if r.Op == OpCancel {
		var ok bool
		if r.Target, ok = s.spacedNumber(); !ok {
			return false
		}
	}
	if !r.Op.hasKey() {
		return s.spaced && string(s.rest) == "-"
	}
	r.Key = s.rest
	return s.spaced
}

// codeOf avoids an allocation for known codes.
func codeOf(word []byte) Code {
	for _, known := range codes {
		if string(word) == string(known) {
			return known
		}
	}
	return Code(word)
}
