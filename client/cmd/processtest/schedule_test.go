//go:build unix

package processtest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
)

const skipQuietly = " --try --quiet --conflict-exit-code 0 "

// match runs a subcommand whose arguments have no spaces. It checks the exit code, and that pattern
// matches all of stdout followed by stderr, without the last newline.
func (s *shell) match(code int, args, pattern string) {
	s.t.Helper()
	stdout, stderr := s.want(code, strings.Fields(args)...)
	if !regexp.MustCompile("^" + pattern + "\n?$").MatchString(stdout + stderr) {
		s.t.Errorf("caddylock %s: got %q, want a match of %q", args, stdout+stderr, pattern)
	}
}

// Five starts race. The other five are so late that the job has already ended.
func TestProcessTenSkewedStartsRunJobOnce(t *testing.T) {
	s := newShell(t)
	s.serve()
	runs := func(flags string) int {
		stdout, stderr, _ := s.finish(s.inShell("sh", `
			start() { $caddylock run job`+skipQuietly+flags+` -- echo ran || echo "exit $?" >&2; }
			for i in 1 2 3 4 5; do start & done; wait
			for i in 1 2 3 4 5; do start; done`))
		if stderr != "" {
			t.Errorf("with %q, cron would mail %q", flags, stderr)
		}
		return strings.Count(stdout, "ran\n")
	}
	if n := runs(""); n < 6 {
		t.Errorf("without --at-least the job ran %d times, want at least 6", n)
	}
	if n := runs("--at-least 1h"); n != 1 {
		t.Errorf("the job ran %d times, want once", n)
	}
}

func TestProcessAtLeastOutlastsTheCommand(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(1, "run failed --and second --at-least 50m -- false", "")
	_ = s.startRun("killed", []string{"--at-least", "50m"}, "echo begun; exec sleep 60").Process.Kill()
	s.match(0, "query failed second killed", `(\w+ held token=\d+ left=(4\d|50)m.*\n){3}`)

	s.match(0, "run short --lease 1h --at-least 500ms -- true", "")
	poll.Until(t, "the key is free for the next run", func() bool { return s.isFree("short") })
	s.match(77, "run long --at-least 25h -- echo ran", ".*at-least.*max_lease.*")
}

func TestProcessAtLeastMayExceedAtMost(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(0, "run ends --at-least 4h --at-most 1h -- true", "")
	s.match(124, "run hangs --at-least 4h --at-most 10ms -- sleep 60", ".*exceeded --at-most 10ms.*")
	s.match(0, "query ends hangs", `(\w+ held token=\d+ left=[34]h.*\n){2}`)
}

func TestProcessAtMostEndsGroupAndReleases(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(1, "run k --at-most 1h -- false", "")
	s.match(124, "run k --at-most 10ms -- sleep 60", ".*exceeded --at-most 10ms.*")
	out, _ := s.want(124, "run", "k", "--try", "--at-most", "3s", "--grace", "100ms", "--",
		"sh", "-c", `trap '' TERM; sleep 1000 >/dev/null 2>&1 & echo $!; wait`)
	if child, err := strconv.Atoi(strings.TrimSpace(out)); err != nil || isRunning(child) {
		t.Errorf("the child %q was not killed", out)
	}
	s.match(0, "query k", "k free")
}

func TestProcessConflictFlagsApplyOnlyToConflicts(t *testing.T) {
	s := newShell(t)
	forms := []string{"run k %s -- echo ran", "acquire k %s"}
	for _, form := range forms {
		s.match(69, fmt.Sprintf(form, skipQuietly+"--unavailable-after 0"), ".*no lock server available.*")
		s.match(69, fmt.Sprintf(form, "-q --conflict-exit-code 0 --wait 1ms --unavailable-after 100ms"), ".*no lock server available.*")
	}
	s.serve()
	if _, _, code := s.finish(s.inShell("sh", `$caddylock run k`+skipQuietly+`-- sh -c 'exit 75'`)); code != 75 {
		t.Errorf("got exit code %d, want the command's own 75", code)
	}
	s.want(0, "acquire", "k", "--lease", "1h")
	for _, form := range forms {
		s.match(77, fmt.Sprintf(form, skipQuietly+"--lease 25h"), ".*max_lease.*")
		s.match(75, fmt.Sprintf(form, "--try -q"), "")
		s.match(9, fmt.Sprintf(form, "--wait 1ms -q --conflict-exit-code 9"), "")
		s.match(0, fmt.Sprintf(form, "--try --conflict-exit-code 0"), `.*"k" is held by .*`)
	}
}
