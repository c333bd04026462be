package lockcore

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// story interprets the statements of one story. A mistake in the script fails the test.
type story struct {
	t        *testing.T
	limits   Limits
	counters *nodeCounters
	tokens   *counter
	table    *Table
	// clock is the node's instant at 0s. It differs between nodes.
	clock Instant
	now   time.Duration
	conns map[string]*testConn
	// seen lists the tokens in the order of their grants. The first is #1.
	seen []uint64
}

func newStory(t *testing.T) *story {
	b := newNodeCounters()
	s := &story{
		t: t, limits: b.attach(highLimits), counters: b,
		tokens: &counter{last: Token(1_796_097_600, 0, 512)}, conns: make(map[string]*testConn),
	}
	s.newNode(0)
	return s
}

func (s *story) newNode(clock Instant) {
	s.clock = clock
	s.table = NewTable(s.tokens, &s.counters.quota, s.limits)
}

func (s *story) instant() Instant { return s.clock.Add(s.now) }

// statement runs one line and returns its effects as text.
func (s *story) statement(text string) (out []string) {
	words := strings.Fields(text)
	s.mustf(len(words) > 3, "too short: %s", text)
	now := s.duration(words[1])
	s.mustf(now >= s.now, "time goes backwards: %s", text)
	s.now = now
	switch rest := strings.Join(words[2:], " "); {
	case rest == "the timer fires":
		out = s.timer()
	case rest == "a new node takes over":
		out = s.takeOver()
	case words[2] == "limits":
		s.changeLimits(s.options(words[3:]))
	default:
		out = s.sentences(s.command(words[2], words[3], words[4:]))
	}
	check(s.t, s.table)
	return out
}

func (s *story) mustf(ok bool, format string, args ...any) {
	s.t.Helper()
	if !ok {
		s.t.Fatalf(format, args...)
	}
}

func (s *story) duration(text string) time.Duration {
	switch text {
	case "forever":
		return Forever
	case "try":
		return 0
	}
	d, err := time.ParseDuration(text)
	s.mustf(err == nil, "%v", err)
	return d
}

func (s *story) number(text string) uint64 {
	if text == "" {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 64)
	s.mustf(err == nil, "%v", err)
	return n
}

func (s *story) limit(text string) Limit {
	if text == "*" {
		return Unlimited
	}
	return Limit(s.number(text))
}

// options reads pairs of a name and a value.
func (s *story) options(words []string) map[string]string {
	s.mustf(len(words)%2 == 0, "an option without a value: %v", words)
	options := make(map[string]string)
	for i := 0; i < len(words); i += 2 {
		options[words[i]] = words[i+1]
	}
	return options
}

// token resolves #1 to the first token granted, and so on. Any other number yields an invalid
// token.
func (s *story) token(text string) uint64 {
	ordinal := int(s.number(strings.TrimPrefix(text, "#")))
	if ordinal < 1 || ordinal > len(s.seen) {
		return 7
	}
	return s.seen[ordinal-1]
}

// conn returns a connection by name. "alice" and "alice@2" are two connections of one client. Names
// that start with "stranger" are unnamed clients.
func (s *story) conn(name string) *testConn {
	if l := s.conns[name]; l != nil {
		return l
	}
	client, _, _ := strings.Cut(name, "@")
	if strings.HasPrefix(client, "stranger") {
		client = ""
	}
	s.conns[name] = dial(client, name)
	s.conns[name].owner.Account = s.counters.account(client)
	return s.conns[name]
}

func (s *story) command(name, verb string, words []string) []Effect {
	l := s.conn(name)
	if verb == "disconnects" {
		delete(s.conns, name)
		return s.table.Disconnect(s.instant(), l)
	}
	s.mustf(len(words) > 0, "%s %s: the key is missing", name, verb)
	key, options := []byte(words[0]), s.options(words[1:])
	tag := s.number(options["tag"])
	switch verb {
	case "acquires":
		return s.table.Acquire(s.instant(), &Acquire{
			Conn: l, Owner: l.owner, Tag: tag, Key: key,
			Lease: s.duration(options["lease"]), Wait: s.duration(options["wait"]), Limit: s.limit(options["limit"]),
		})
	case "releases":
		return s.table.Release(s.instant(), &Release{Conn: l, Tag: tag, Token: s.token(options["token"]), Key: key})
	case "renews":
		return s.table.Keep(s.instant(), &Keep{
			Conn: l, Tag: tag, Token: s.token(options["token"]), Lease: s.duration(options["lease"]), Key: key,
		})
	case "cancels":
		return s.table.Cancel(s.instant(), &Cancel{
			Conn: l, Owner: l.owner, Tag: tag, Target: s.number(options["acquire"]), Key: key,
		})
	case "queries", "identifies":
		return s.table.Query(s.instant(), &Query{Conn: l, Tag: tag, Key: key, Who: verb == "identifies"})
	default:
		s.t.Fatalf("unknown verb %s", verb)
		return nil
	}
}

// timer ticks the table, and adds a remark unless the table was due exactly now.
func (s *story) timer() []string {
	due := s.table.Due()
	out := s.sentences(s.table.Tick(s.instant()))
	switch {
	case due == Never:
		out = append(out, "(the timer was not set)")
	case due != s.instant():
		out = append(out, fmt.Sprintf("(the timer was set to %s)", formatDuration(time.Duration(due-s.clock))))
	}
	return out
}

func (s *story) changeLimits(options map[string]string) {
	for name, value := range options {
		switch name {
		case "keys":
			s.counters.quota.max = int(s.number(value))
		case "waiters":
			s.limits.MaxWaiters = int(s.number(value))
		case "grace":
			s.limits.Grace = s.duration(value)
		default:
			s.t.Fatalf("unknown limit %s", name)
		}
	}
	s.table.SetLimits(s.limits)
}

// takeOver restores the state on a new node with a different clock.
func (s *story) takeOver() (out []string) {
	held, waiting := sortedSnapshot(s.table, s.instant())
	for i := range held {
		out = append(out, s.heldLine(&held[i]))
	}
	for i := range waiting {
		out = append(out, s.waitingLine(&waiting[i]))
	}
	err := s.counters.clearAndCheck(s.table)
	s.mustf(err == nil, "%v", err)
	s.newNode(s.clock + Instant(12345*time.Hour))
	err = restore(s.table, s.instant(), held, waiting)
	s.mustf(err == nil, "%v", err)
	clear(s.conns)
	return out
}
