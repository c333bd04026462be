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
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/effort"
)

// story plays a script against a simulated cluster. testdata/stories/README.md describes the
// language. The simulator's invariants are checked throughout.
type story struct {
	t         *testing.T
	w         *world
	options   replication.Options
	policy    access.Policy
	callers   map[string]*caller
	resources storyResources
	// tokens maps each $name to its value. newest is the greatest value.
	tokens map[string]string
	newest uint64
	// namedAt has the time of the step that named each token.
	namedAt map[string]time.Duration
	// logged counts the log events that no step has asked for yet.
	logged map[logEvent]int
	// triggers are the steps that wait for a frame or a log event.
	triggers []*trigger
	// inventories caches each node's locks, so that a loop of steps reads them only once.
	inventories map[*process]*inventory
	// at is the file and line of the current step.
	at string
}

// storyLine is a line of a story's file.
type storyLine struct{ at, text string }

// storySeeds is how many seeds each story must pass with. The seed varies packet delays and the
// order of simultaneous events.
var storySeeds = flag.Uint64("sim.plays", effort.Of[uint64](1, 5), "number of seeds to play each story with")

// stepTime is the virtual time that a step takes, enough for all its immediate effects. A node
// replies within a tenth of it.
const stepTime = 20 * time.Millisecond

func newStory(t *testing.T, seed uint64) *story {
	s := &story{t: t, options: replication.DefaultOptions(), callers: map[string]*caller{}, tokens: map[string]string{}}
	s.w = newWorld(plan{seed: seed, class: crashes, options: s.options, latency: 300 * time.Microsecond, bandwidth: 10e6, window: maxWindow}, true)
	s.w.net = newNetwork(maxMachines)
	s.w.net.latency, s.w.net.bandwidth = s.w.plan.latency, s.w.plan.bandwidth
	s.resources = storyResources{s.w, map[uint64]uint64{}}
	s.logged, s.inventories = map[logEvent]int{}, map[*process]*inventory{}
	s.namedAt = map[string]time.Duration{}
	s.w.onSend, s.w.onLog = s.frameSent, s.eventLogged
	s.w.checkPeriodically()
	return s
}

// play runs a story with one seed.
func play(t *testing.T, lines []storyLine, seed uint64) {
	s := newStory(t, seed)
	for _, line := range lines {
		s.at = line.at
		s.do(line.text)
	}
	s.checkNoUnreadReplies()
	s.allTriggered()
	s.end()
}

// do plays one line.
func (s *story) do(text string) {
	s.w.tracef("--- %s", text)
	s.parse(text)()
	s.advance(stepTime)
}

// maxMachines is how many nodes and callers a story may have.
const maxMachines = 80

// newMachine adds a machine to the network.
func (s *story) newMachine(name string) machine {
	return machine{w: s.w, name: name, index: len(s.w.hosts) + len(s.callers), rate: 1, base: s.w.between(0, time.Hour)}
}

func (s *story) fail(format string, args ...any) {
	s.t.Helper()
	s.w.traceNodes()
	s.t.Fatalf("%s: %s\nwith seed %d:\n%s", s.at, fmt.Sprintf(format, args...), s.w.plan.seed, tail(s.w.trace))
}

// advance advances virtual time, and fails the story if an invariant is violated.
func (s *story) advance(d time.Duration) {
	s.w.runFor(d)
	if s.w.failure != nil {
		s.fail("%v", s.w.failure)
	}
}

func (s *story) timePasses(args []string) {
	s.checkNoUnreadReplies()
	s.advance(s.duration(args[0]) - stepTime)
}

func (s *story) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.fail("%v", err)
	}
	return d
}

// checkNoUnreadReplies fails the story if a caller has received a line that no step expected.
func (s *story) checkNoUnreadReplies() {
	s.t.Helper()
	for name, c := range s.callers {
		if len(c.lines) > 0 {
			s.fail("%s got unexpected replies before this step:\n%.2000s", name, strings.Join(c.lines, "\n"))
		}
	}
}

// caller returns the named caller, creating it on first use.
func (s *story) caller(name string) *caller {
	if s.callers[name] == nil {
		s.callers[name] = &caller{machine: s.newMachine(name)}
	}
	return s.callers[name]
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
		s.fail("no caller has received the token %s", name)
	}
	return token
}

var tokenName = regexp.MustCompile(`\$\w+`)

// expand replaces the known $names in text with their values.
func (s *story) expand(text string) string {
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

// matches reports whether a reply matches a pattern, field by field. A new $name matches a token
// greater than all earlier ones and is bound to it. * matches any field.
func (s *story) matches(line, want string) bool {
	return slices.EqualFunc(strings.Split(line, " "), strings.Split(s.expand(want), " "), func(got, want string) bool {
		if strings.HasPrefix(want, "$") {
			return s.bindToken(want, got)
		}
		return want == "*" || got == want
	})
}

func (s *story) bindToken(name, value string) bool {
	token, err := strconv.ParseUint(value, 10, 63)
	if err != nil || token <= s.newest {
		return false
	}
	s.newest, s.tokens[name], s.namedAt[name] = token, value, s.w.now
	return true
}
