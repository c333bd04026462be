package sim

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// A story is what happens to a cluster and its clients, in virtual time: one step a
// line, as testdata/stories/README.md says. The invariants of the schedules are
// checked in it, too.
type story struct {
	t       *testing.T
	w       *world
	options replication.Options
	callers map[string]*caller
	guarded resources
	// tokens are the values of $names; newest is the greatest of them.
	tokens map[string]string
	newest uint64
	// logged counts the log events that no step has asked for yet.
	logged map[logEvent]int
	// triggers are the steps that wait for a frame or a log event.
	triggers []*trigger
	// inventories spare a loop of steps from reading all locks again and again.
	inventories map[*process]*inventory
	// at is the place of the step, for failures.
	at string
}

// storyLine is a line of a story's file.
type storyLine struct{ at, text string }

// storySeeds are the chances that a story is played with: how long packets take, and
// what comes first of things that happen at once. What it tells holds with each.
var storySeeds = flag.Uint64("sim.plays", 5, "with how many seeds to play each story")

// moment is how long a step takes: all that follows from it at once has happened
// then. A node that is asked answers within a tenth of it.
const moment = 20 * time.Millisecond

func newStory(t *testing.T, seed uint64) *story {
	s := &story{t: t, options: replication.DefaultOptions(), callers: map[string]*caller{}, tokens: map[string]string{}}
	s.w = newWorld(plan{seed: seed, class: crashes, options: s.options, latency: 300 * time.Microsecond, bandwidth: 10e6, window: widest}, true)
	s.w.net = newNetwork(maxMachines)
	s.w.net.latency, s.w.net.bandwidth = s.w.plan.latency, s.w.plan.bandwidth
	s.guarded = resources{s.w, map[uint64]uint64{}}
	s.logged, s.inventories = map[logEvent]int{}, map[*process]*inventory{}
	s.w.onSend, s.w.onLog = s.frameSent, s.eventLogged
	s.w.sample()
	return s
}

// play tells a story.
func play(t *testing.T, lines []storyLine, seed uint64) {
	s := newStory(t, seed)
	for _, line := range lines {
		s.at = line.at
		s.do(line.text)
	}
	s.settled()
	s.allTriggered()
	s.end()
}

// do plays one line.
func (s *story) do(text string) {
	s.w.tracef("--- %s", text)
	s.parse(text)()
	s.pass(moment)
}

// maxMachines is how many nodes and callers a story may have.
const maxMachines = 80

// newMachine returns the next one in the network.
func (s *story) newMachine(name string) machine {
	return machine{w: s.w, name: name, index: len(s.w.hosts) + len(s.callers), rate: 1, base: s.w.between(0, time.Hour)}
}

func (s *story) fail(format string, args ...any) {
	s.t.Helper()
	s.w.traceNodes()
	s.t.Fatalf("%s: %s\nwith seed %d:\n%s", s.at, fmt.Sprintf(format, args...), s.w.plan.seed, tail(s.w.trace))
}

// pass lets virtual time go by.
func (s *story) pass(d time.Duration) {
	s.w.runFor(d)
	if s.w.failure != nil {
		s.fail("%v", s.w.failure)
	}
}

func (s *story) timePasses(args []string) {
	s.settled()
	s.pass(s.duration(args[0]) - moment)
}

func (s *story) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.fail("%v", err)
	}
	return d
}

// settled fails the story if a caller got a line that the story does not tell.
func (s *story) settled() {
	s.t.Helper()
	for name, c := range s.callers {
		if len(c.lines) > 0 {
			s.fail("before this, %s also got:\n%.2000s", name, strings.Join(c.lines, "\n"))
		}
	}
}

// caller returns the caller of this name.
func (s *story) caller(name string) *caller {
	if s.callers[name] == nil {
		s.callers[name] = &caller{machine: s.newMachine(name)}
	}
	return s.callers[name]
}

func (s *story) callerDials(args []string) { s.caller(args[0]).dial(s.node(args[1])) }

func (s *story) callerHangsUp(args []string) { s.caller(args[0]).hangUp() }

func (s *story) callerSends(args []string) {
	if !s.caller(args[0]).send(s.filled(args[1])) {
		s.fail("%s has no connection", args[0])
	}
}

// callerReads takes the next line that a caller got, which must be the one wanted.
func (s *story) callerReads(args []string) {
	c := s.caller(args[0])
	if len(c.lines) == 0 {
		s.fail("%s got nothing, want %q", args[0], s.filled(args[1]))
	}
	line := c.lines[0]
	c.lines = c.lines[1:]
	if !s.matches(line, args[1]) {
		s.fail("%s got %q, want %q", args[0], line, s.filled(args[1]))
	}
}

func (s *story) callerIsCut(args []string) {
	if s.caller(args[0]).sock != nil {
		s.fail("%s's connection is still open", args[0])
	}
}

func (s *story) callerLooks(args []string) {
	if !s.guarded.reads(s.w.keyIndex([]byte(args[1])), s.token(args[2])) {
		s.fail("%s is not let in with %s", args[0], args[2])
	}
}

func (s *story) callerWrites(args []string) {
	switch ok, lost := s.guarded.writes(s.w.keyIndex([]byte(args[1])), s.token(args[2])); {
	case lost:
		s.fail("%s overwrites what it has not read", args[0])
	case !ok:
		s.fail("%s is not let in with %s", args[0], args[2])
	}
}

func (s *story) callerMayNotWrite(args []string) {
	if ok, _ := s.guarded.writes(s.w.keyIndex([]byte(args[1])), s.token(args[2])); ok {
		s.fail("%s is let in with %s", args[0], args[2])
	}
}

func (s *story) number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		s.fail("%v", err)
	}
	return n
}

func (s *story) token(name string) uint64 {
	token, err := strconv.ParseUint(s.tokens[name], 10, 64)
	if err != nil {
		s.fail("nobody has got the token %s", name)
	}
	return token
}

var tokenName = regexp.MustCompile(`\$\w+`)

// filled puts the values of $names into a line.
func (s *story) filled(text string) string {
	if !strings.Contains(text, "$") {
		return text
	}
	return tokenName.ReplaceAllStringFunc(text, func(name string) string {
		if value, known := s.tokens[name]; known {
			return value
		}
		return name
	})
}

// matches compares a line with one of the story, field by field. A $name that is new
// stands for a token greater than all before, and * for anything.
func (s *story) matches(line, want string) bool {
	return slices.EqualFunc(strings.Split(line, " "), strings.Split(s.filled(want), " "), func(got, want string) bool {
		if strings.HasPrefix(want, "$") {
			return s.learn(want, got)
		}
		return want == "*" || got == want
	})
}

func (s *story) learn(name, value string) bool {
	token, err := strconv.ParseUint(value, 10, 63)
	if err != nil || token <= s.newest {
		return false
	}
	s.newest, s.tokens[name] = token, value
	return true
}
