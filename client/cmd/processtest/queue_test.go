//go:build unix

package processtest

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// demands has the arguments that take all of a key and of a pool, by the name of their queue.
var demands = map[string]string{"k": "k", "gpu/{0..2}": "--any gpu/{0..2} --take 3"}

// enqueue starts a shell's command line, and waits until it has the given place in a queue.
func (s *shell) enqueue(queue string, place int, line string) *exec.Cmd {
	s.t.Helper()
	cmd := s.inShell("sh", "exec $caddylock "+line)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}

	locks, err := client.New([]string{s.addr})
	if err != nil {
		s.t.Fatal(err)
	}
	defer locks.Close(s.t.Context())
	poll.Until(s.t, "the command waits", func() bool {
		status, err := locks.Query(s.t.Context(), queue)
		return err == nil && status.Waiters == place
	})
	return cmd
}

// block holds a key of each of the demands, until the result is called.
func (s *shell) block() (release func()) {
	s.t.Helper()
	printed, _ := s.want(0, "acquire", "k", "--and", "gpu/1", "--lease", "1h", "--name", "repair")
	tokens := strings.Fields(printed)
	return func() {
		s.want(0, "release", "k", tokens[0])
		s.want(0, "release", "gpu/1", tokens[1])
	}
}

func TestProcessMaxQueueLetsOneWaitAndSkipsTheRest(t *testing.T) {
	s := newShell(t)
	s.serve()
	for queue, demand := range demands {
		s.match(0, "run "+demand+" --max-queue 0 -- echo ran", "ran")
		release := s.block()
		s.match(cli.ExitTimeout, "acquire "+demand+" --max-queue 0", ".*its queue is full.*")

		waiter := s.enqueue(queue, 1, "run "+demand+" --max-queue 1 -- true")
		_, stderr := s.want(cli.ExitTimeout, strings.Fields("run "+demand+" --max-queue 1 -- true")...)
		wantParts(t, stderr, fmt.Sprintf("%q", queue), "--max-queue 1")
		s.match(0, "run "+demand+" --max-queue 1 --quiet --conflict-exit-code 0 -- echo ran", "")

		release()
		s.wantExit(waiter, 0)
	}

	s.match(cli.ExitUsage, "acquire k --max-queue -1", ".*expected a number from 0.*")
	s.match(cli.ExitUsage, "acquire k --max-queue 1 --try", ".*contradict.*")
}

func TestProcessQueuedJobsRunInOrderAfterALongStop(t *testing.T) {
	s := newShell(t)
	server := s.serve()
	release := s.block()
	jobs := effort.Of(3, 40)

	var runs []*exec.Cmd
	var order string
	for place := 1; place <= jobs; place++ {
		for queue, demand := range demands {
			runs = append(runs, s.enqueue(queue, place, fmt.Sprintf("run %s -- echo %d >>order-%.1s 2>>log", demand, place, queue)))
		}
		order += fmt.Sprintln(place)
	}
	impatient := s.enqueue("k", jobs+1, "acquire k --unavailable-after 7s") // That is longer than the default.

	server.Stop()
	s.wantExit(impatient, cli.ExitUnavailable)
	// A job says "no lock server available" or, if its lookup times out first, "no lock server is active".
	notices := func() int { return strings.Count(s.read("log"), "no lock server") }
	poll.Until(t, "all jobs have reported the outage", func() bool { return notices() >= len(runs) })

	s.serve()
	release()
	for _, run := range runs {
		s.wantExit(run, 0)
	}
	if ofKey, ofPool := s.read("order-k"), s.read("order-g"); ofKey != order || ofPool != order {
		t.Errorf("the key's jobs ran as %q and the pool's as %q, want %q", ofKey, ofPool, order)
	}
	wantParts(t, s.read("log"), "no lock server available", "a queued command keeps waiting")
	if got := notices(); got != len(runs) {
		t.Errorf("%d jobs reported the outage %d times", len(runs), got)
	}
}

func TestProcessRunNamesItsPlaceAndEndsWhenRemoved(t *testing.T) {
	o := newOperator(t)
	o.block()
	const pool = "gpu/{0..2}"
	big := o.enqueue(pool, 1, "run "+demands[pool]+" --name big --quiet --max-queue 9 --conflict-exit-code 0 -- true 2>big")
	id := regexp.MustCompile(`\b[0-9a-f]{12}\b`).FindString(o.expectAdmin(0, "show "+pool))

	small := o.enqueue(pool, 2, "run --any "+pool+" -v -- true 2>small")
	poll.Until(t, "the job has named its place", func() bool { return strings.Contains(o.read("small"), `place 2 of 2: behind "big@`) })

	o.expectAdmin(0, "remove-waiter "+pool+" "+id)
	o.wantExit(big, cli.ExitRefused)
	o.wantExit(small, 0)
	if got := o.read("big"); !strings.Contains(got, "an operator has removed") || strings.Contains(got, "--shared") {
		t.Errorf("got %q, want the removal without a hint about rights", got)
	}
}

func TestProcessTimeoutOfAPoolNamesTheBlocker(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.block()
	s.match(cli.ExitTimeout, "run --any gpu/{0..2} --take 3 --wait 4s -- true",
		`caddylock run: timed out after 4s waiting for 3 of gpu/\{0..2\}, place 1 of 1: 2 free; gpu/1 is held by "repair@.*`)
}
