package session_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// TestStories plays the stories in testdata/stories, each as a subtest named after its title.
func TestStories(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/stories/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			playFile(t, file)
		})
	}
}

func playFile(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	title, lines := "", []storyLine(nil)
	run := func() {
		if len(lines) > 0 {
			steps := lines
			t.Run(title, func(t *testing.T) { play(t, steps) })
		}
	}
	for i, line := range strings.Split(string(text), "\n") {
		if next, is := strings.CutPrefix(line, "== "); is {
			run()
			title, lines = next, nil
		} else if isStep(line) {
			lines = append(lines, storyLine{at: fmt.Sprintf("%s:%d", file, i+1), text: line})
		}
	}
	run()
}

// story plays a scripted conversation with a node in virtual time. See testdata/stories/README.md.
type story struct {
	t    *testing.T
	host *hosttest.Host
	// startDecided reports whether the node was started or is held back. If not, the first caller starts it.
	startDecided bool
	callers      map[string]*hosttest.AsyncCaller
	// tokens holds the values of $names. newest is the greatest of them.
	tokens map[string]string
	newest uint64
	// at is the file and line of the current step.
	at string
}

// storyLine is a step and its location.
type storyLine struct {
	at, text string
}

// steps defines the story language.
var steps = []struct {
	form *regexp.Regexp
	do   func(s *story, args []string)
}{
	{regexp.MustCompile(`^(\w+)> (.*)$`), (*story).callerSends},
	{regexp.MustCompile(`^(\w+)< (.*)$`), (*story).callerReads},
	{regexp.MustCompile(`^(\w+) sends (?:(\d+) times )?(".*")$`), (*story).callerSendsText},
	{regexp.MustCompile(`^(\w+) reads (?:(\d+) times )?(".*")$`), (*story).callerReadsText},
	{regexp.MustCompile(`^(\w+) is disconnected$`), (*story).callerIsDisconnected},
	{regexp.MustCompile(`^(\w+) connects$`), (*story).callerConnects},
	{regexp.MustCompile(`^(\w+) hangs up$`), (*story).callerHangsUp},
	{regexp.MustCompile(`^(\w+) half-closes$`), (*story).callerClosesWrite},
	{regexp.MustCompile(`^(\w+) stops reading$`), (*story).callerStopsReading},
	{regexp.MustCompile(`^(\w+) resumes reading$`), (*story).callerResumesReading},
	{regexp.MustCompile(`^\+ (\S+)$`), (*story).timePasses},
	{regexp.MustCompile(`^options (.+)$`), (*story).optionsAre},
	{regexp.MustCompile(`^the node is not started yet$`), (*story).nodeIsNotStarted},
	{regexp.MustCompile(`^the node starts$`), (*story).nodeStarts},
	{regexp.MustCompile(`^the node is reconfigured$`), (*story).nodeIsReconfigured},
	{regexp.MustCompile(`^the node stops$`), (*story).nodeStops},
	{regexp.MustCompile(`^the node begins to stop$`), (*story).nodeBeginsToStop},
	{regexp.MustCompile(`^the node is killed$`), (*story).nodeIsKilled},
	{regexp.MustCompile(`^the node holds nothing$`), (*story).nodeHoldsNothing},
	{regexp.MustCompile(`^the storage (fails|hangs) at (store|load|delete) (\w+)$`), (*story).storageBreaks},
	{regexp.MustCompile(`^the storage works$`), (*story).storageWorks},
	{regexp.MustCompile(`^the storage is lost$`), (*story).storageIsLost},
	{regexp.MustCompile(`^the storage has (no )?(\S+)$`), (*story).storageHas},
	{regexp.MustCompile(`^the log warns: (.+)$`), (*story).logWarns},
}

func play(t *testing.T, lines []storyLine) {
	hosttest.Bubble(t, func(t *testing.T) {
		s := &story{t: t, host: hosttest.NewHost(t), callers: make(map[string]*hosttest.AsyncCaller), tokens: make(map[string]string)}
		// Instant 0 means "never" in some places, and a real node never sees it.
		time.Sleep(time.Millisecond)
		for _, line := range lines {
			s.at = line.at
			s.step(line.text)
		}
		s.expectNoReplies()
		s.host.Check()
	})
}

func (s *story) step(text string) {
	for _, step := range steps {
		if args := step.form.FindStringSubmatch(text); args != nil {
			step.do(s, args[1:])
			synctest.Wait()
			return
		}
	}
	s.fail("unknown step %q", text)
}

func (s *story) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s: %s", s.at, fmt.Sprintf(format, args...))
}

// expectNoReplies fails the story if a caller has received a line that no step has read.
func (s *story) expectNoReplies() {
	s.t.Helper()
	for name, c := range s.callers {
		if lines := c.Take(); len(lines) > 0 {
			s.fail("before this step, %s got unexpected lines:\n%s", name, strings.Join(lines, "\n"))
		}
	}
}

// caller returns the named caller. On first use it connects, starting the node if necessary.
func (s *story) caller(name string) *hosttest.AsyncCaller {
	if s.callers[name] == nil {
		if !s.startDecided && !s.host.HasStopped() {
			s.startDecided = true
			s.host.Start()
		}
		s.callers[name] = s.host.ConnectAsync()
	}
	return s.callers[name]
}

func (s *story) callerSends(args []string) {
	s.caller(args[0]).Write(s.expand(args[1]) + "\n")
}

func (s *story) callerSendsText(args []string) {
	s.caller(args[0]).Write(strings.Repeat(s.expand(s.unquoted(args[2])), s.times(args[1])))
}

func (s *story) callerReads(args []string) { s.reads(args[0], args[1]) }

func (s *story) callerReadsText(args []string) {
	lines := strings.Split(s.unquoted(args[2]), "\n")
	for range s.times(args[1]) {
		for _, line := range lines {
			s.reads(args[0], line)
		}
	}
}

// reads checks the caller's next line against want.
func (s *story) reads(name, want string) {
	line, ok := s.caller(name).Next()
	switch {
	case !ok:
		s.fail("%s got nothing, want %q", name, s.expand(want))
	case !s.matches(line, want):
		s.fail("%s got %q, want %q", name, line, s.expand(want))
	}
}

// times parses a repeat count, which defaults to 1.
func (s *story) times(text string) int {
	if text == "" {
		return 1
	}
	times, err := strconv.Atoi(text)
	if err != nil {
		s.fail("%v", err)
	}
	return times
}

func (s *story) unquoted(quoted string) string {
	text, err := strconv.Unquote(quoted)
	if err != nil {
		s.fail("%s: %v", quoted, err)
	}
	return text
}

func (s *story) callerIsDisconnected(args []string) {
	s.expectNoReplies()
	if !s.caller(args[0]).IsDisconnected() {
		s.fail("%s's connection is still open", args[0])
	}
}

func (s *story) callerConnects(args []string) { s.caller(args[0]) }

func (s *story) callerHangsUp(args []string) {
	s.expectNoReplies()
	s.caller(args[0]).HangUp()
	delete(s.callers, args[0])
}

func (s *story) callerClosesWrite(args []string)    { s.caller(args[0]).CloseWrite() }
func (s *story) callerStopsReading(args []string)   { s.caller(args[0]).StopReading() }
func (s *story) callerResumesReading(args []string) { s.caller(args[0]).ResumeReading() }

func (s *story) timePasses(args []string) {
	s.expectNoReplies()
	d, err := time.ParseDuration(args[0])
	if err != nil {
		s.fail("%v", err)
	}
	time.Sleep(d)
}

// expand substitutes $names and repetitions such as {k*3}.
func (s *story) expand(text string) string {
	text = repetition.ReplaceAllStringFunc(text, func(short string) string {
		parts := repetition.FindStringSubmatch(short)
		return strings.Repeat(parts[1], s.times(parts[2]))
	})
	return tokenName.ReplaceAllStringFunc(text, func(name string) string {
		if value, known := s.tokens[name]; known {
			return value
		}
		return name
	})
}

var (
	tokenName  = regexp.MustCompile(`\$\w+`)
	repetition = regexp.MustCompile(`\{(.)\*(\d+)\}`)
)

// matches reports whether line matches want, field by field. A new $name matches a token greater
// than all earlier ones. * matches any field, or the rest of the line if it comes last.
func (s *story) matches(line, want string) bool {
	wanted := strings.Split(s.expand(want), " ")
	fields := strings.Split(line, " ")
	if wanted[len(wanted)-1] == "*" {
		fields = strings.SplitN(line, " ", len(wanted))
	}
	return slices.EqualFunc(fields, wanted, func(got, want string) bool {
		switch {
		case tokenName.MatchString(want):
			return s.learn(want, got)
		default:
			return want == "*" || got == want
		}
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
