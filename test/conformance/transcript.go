//go:build unix

package conformance

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// A transcript shows this many lines from its beginning and its end, and this much of each line.
const (
	firstLines = 80
	lastLines  = 120
	lineWidth  = 400
)

// transcript records everything that happens in a play. It is safe for concurrent use.
type transcript struct {
	start time.Time
	mu    sync.Mutex
	lines []string
}

func (t *transcript) addStep(s step) { t.add(fmt.Sprintf("line %d: %s", s.Line, s.Text)) }

func (t *transcript) addf(format string, args ...any) { t.add("    " + fmt.Sprintf(format, args...)) }

func (t *transcript) add(line string) {
	if len(line) > lineWidth {
		line = fmt.Sprintf("%s... (%d bytes)", line[:lineWidth], len(line))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, fmt.Sprintf("%7.3f  %s", time.Since(t.start).Seconds(), wire.Printable(line)))
}

// millis returns a time as the value of a variable.
func (t *transcript) millis(at time.Time) string { return fmt.Sprint(at.Sub(t.start).Milliseconds()) }

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	lines := t.lines
	if n := len(lines) - firstLines - lastLines; n > 0 {
		lines = slices.Concat(lines[:firstLines], []string{fmt.Sprintf("... %d lines ...", n)}, lines[firstLines+n:])
	}
	return strings.Join(lines, "\n")
}
