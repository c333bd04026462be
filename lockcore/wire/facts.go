package wire

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
)

// The protocol grows by facts and abilities. A fact follows the op and its tag, as in "K#7+final" or
// "A+name=value", and a reader skips those that it does not know. A side sends one only after the
// other has named AbilityFacts, in OpCan or its reply.
const (
	// AbilityFacts says that a side skips unknown facts.
	AbilityFacts = "facts"
	// AbilityFinal says that a server acts on the fact of the same name. See [Request.Final].
	AbilityFinal = "final"
	// AbilityExtend says that a server acts on the fact of the same name. See [Request.Extend].
	AbilityExtend = "extend"
	// AbilityOutcome says that a server acts on the fact of the same name. See [Request.Outcome].
	AbilityOutcome = "outcome"
	// AbilityQueue says that a server acts on the fact of the same name. See [Request.Bounded].
	AbilityQueue = "queue"
	// AbilityOffer says that a server acts on the fact of the same name. See [Request.Offer].
	AbilityOffer = "offer"
	// AbilityPools says that a server knows [OpList]. See [Request.Members].
	AbilityPools = "pools"
	// AbilityRaise says that a server acts on the fact of the same name. See [Request.Limit].
	AbilityRaise = "raise"
	// AbilityWhy says that a server acts on the fact of the same name. See [Request.Why].
	AbilityWhy = "why"
	// AbilityNote says that a server acts on the fact of the same name. See [Request.Note].
	AbilityNote = "note"
	// AbilityMonitor says that a server acts on the fact of the same name. See [Monitor].
	AbilityMonitor = "monitor"
	// AbilityRank says that a server acts on the fact of the same name. See [Request.Ranked].
	AbilityRank = "rank"
	// AbilityDetails says that a client wants [Details] in its replies.
	AbilityDetails = "details"

	// ServerAbilities is the text of a server's answer to OpCan.
	ServerAbilities = AbilityFacts + " " + AbilityFinal + " " + AbilityExtend + " " + AbilityOutcome +
		" " + AbilityQueue + " " + AbilityOffer + " " + AbilityPools + " " + AbilityRaise +
		" " + AbilityWhy + " " + AbilityNote + " " + AbilityMonitor + " " + AbilityRank
	// ClientAbilities is what the official clients name in OpCan. They send it together with the hello.
	ClientAbilities = AbilityFacts + " " + AbilityDetails
)

// ErrServerTooOld means that a server's answer to OpCan has failed [Reply.CheckAbilities].
var ErrServerTooOld = errors.New("the server is too old for this client; upgrade the server")

// TextSharedOnly is the text of a [KindWhy] without a place, if the access rules let the client take the key
// only beside other holders. It explains a denial.
const TextSharedOnly = "shared-only"

// TextUnknownToken is like [TextSharedOnly], if the connection's access token has expired or left the rules.
const TextUnknownToken = "unknown-access-token" // #nosec G101 -- it names a cause

const factMark = '+'

// factManual has no ability, because a client does the same whether or not the server knows it.
const factManual = "manual"

const wantFact Malformed = "expected +name or +name=value, the name of a-z 0-9 -, the value of visible characters"

// Can reports whether r answers OpCan, and names the ability.
func (r *Reply) Can(ability string) bool {
	return r.Kind == KindCan && slices.ContainsFunc(bytes.Fields(r.Text), func(name []byte) bool {
		return string(name) == ability
	})
}

// AnswersCan reports whether r answers the OpCan that follows a hello, if no other K is pending. An older
// server refuses or redirects the question. Any server answers [CodeNeedHello] after a rejected hello, which
// does not count.
func (r *Reply) AnswersCan() bool {
	return r.Kind == KindCan || (r.Op == OpKeep && r.Code != CodeNeedHello)
}

// CheckAbilities checks a server's answer to OpCan. One that names [AbilityMonitor] skips unknown facts, and
// has all the other abilities except [AbilityRank]. A client learns of that one from the reply to the fact.
func (r *Reply) CheckAbilities() error {
	if !r.Can(AbilityMonitor) {
		return ErrServerTooOld
	}
	return nil
}

// facts has the known facts of a line.
type facts struct {
	acquireFacts
	details detailFacts

	final, extend, why bool
	manual             bool
	outcome            Outcome
	// raise is the text of a limit, or nil.
	raise []byte
	// monitor is the text of a [Monitor], or nil.
	monitor []byte
}

// headWithFacts is like head, but starts over with the whole line and accepts facts. The parsers call it
// only after head has failed, so a line without facts pays nothing for them.
func (s *scanner) headWithFacts(line []byte) (tag uint64, known facts, malformed Malformed) {
	first, rest, spaced := bytes.Cut(scan(line).rest, []byte{' '})
	opAndTag, list, more := bytes.Cut(first, []byte{factMark})
	if len(opAndTag) == 0 {
		return 0, known, wantOp
	}

	*s = scanner{rest: opAndTag}
	tag, malformed = s.head()
	if malformed != "" {
		return 0, known, malformed
	}

	if more {
		known, malformed = parseFacts(list)
	}
	*s = scanner{rest: rest, spaced: spaced}
	return tag, known, malformed
}

// parseFacts parses the text after the first factMark.
func parseFacts(list []byte) (known facts, malformed Malformed) {
	for fact := range bytes.SplitSeq(list, []byte{factMark}) {
		if !isFact(fact) {
			return known, wantFact
		}
		if value, ok := bytes.CutPrefix(fact, []byte(AbilityOutcome+"=")); ok {
			known.outcome = parseOutcome(string(value))
		}
		if value, ok := bytes.CutPrefix(fact, []byte(AbilityRaise+"=")); ok {
			known.raise = value
		}
		if value, ok := bytes.CutPrefix(fact, []byte(AbilityMonitor+"=")); ok {
			known.monitor = value
		}
		known.parse(fact)
		known.details.parse(fact)
		switch string(fact) {
		case AbilityFinal:
			known.final = true
		case factManual:
			known.manual = true
		case AbilityExtend:
			known.extend = true
		case AbilityWhy:
			known.why = true
		}
	}
	return known, ""
}

func isFact(fact []byte) bool {
	name, value, _ := bytes.Cut(fact, []byte{'='})
	badName := slices.ContainsFunc(name, func(b byte) bool { return (b < 'a' || b > 'z') && !isDigit(b) && b != '-' })
	badValue := slices.ContainsFunc(value, func(b byte) bool { return b <= ' ' || b > '~' })
	return len(name) > 0 && !badName && !badValue
}

// requestWithFacts parses a line whose op is valid, but is not followed by a plain tag or a space.
func (s *scanner) requestWithFacts(line []byte, r *Request) error {
	tag, known, malformed := s.headWithFacts(line)
	if malformed != "" {
		return malformed
	}

	r.Tag = tag
	r.Final = known.final && (r.Op == OpRelease || r.Op == OpKeep)
	r.Manual = known.manual && r.Op == OpRelease
	r.Extend = known.extend && r.Op == OpKeep
	r.Why = known.why && r.Op == OpQuery
	endsRun := r.Op == OpKeep && r.Final && known.outcome != OutcomeUnstarted
	declaresEarly := r.Op == OpQuery && known.monitor != nil && known.outcome == OutcomeUnstarted
	if r.Op == OpRelease || endsRun || declaresEarly {
		r.Outcome = known.outcome
	}
	if r.Op == OpAcquire && !known.applyTo(r) {
		return wantCounts
	}
	if r.Op == OpAcquire && known.details.note != nil {
		note, ok := parseNote(known.details.note)
		if !ok {
			return wantNote
		}
		r.Note = &note
	}
	if r.Op == OpQuery && known.monitor != nil {
		r.Monitor = parseMonitor(known.monitor)
		if r.Monitor == 0 {
			return wantMonitor
		}
	}
	err := s.fields(r)
	if r.Op == OpWho && known.details.rank != nil {
		r.Token, r.Ranked = parseNumber(known.details.rank)
		if !r.Ranked {
			return wantRank
		}
	}
	if err != nil || r.Op != OpKeep || known.raise == nil {
		return err
	}
	if r.Extend {
		return CodeBadLimit
	}
	return parseLimit(known.raise, r)
}

func appendRaise(dst []byte, limit uint32) []byte {
	dst = append(dst, "+"+AbilityRaise+"="...)
	if limit == Unlimited {
		return append(dst, '*')
	}
	return strconv.AppendUint(dst, uint64(limit), 10)
}
