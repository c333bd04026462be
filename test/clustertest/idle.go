package clustertest

import (
	"errors"
	"fmt"
	"regexp"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/inuse"
)

// WantNoLeaks fails a test that runs Caddy in its own process, and so is not parallel, if it
// leaves a node, slots, sockets, files or goroutines of the server behind. Caddy's own goroutines
// and log files do not count, because Caddy keeps some of them after it has stopped.
func WantNoLeaks(tb testing.TB) {
	if inuse.Read().Node != nil {
		return // The test has started Caddy before, and that call checks.
	}
	before := openDescriptors()
	check := func() error {
		c := takeCensus()
		if c.Node != nil {
			return fmt.Errorf("%d configurations still refer to the node", c.References)
		}
		for id, d := range openDescriptors() {
			if _, old := before[id]; !old && !logFile.MatchString(d.name) {
				return fmt.Errorf("a descriptor is still open: %s", d.name)
			}
		}
		return c.check()
	}
	tb.Cleanup(func() { AwaitNoLeaks(tb, check) })
}

// logFile matches paths such as /tmp/log and /tmp/audit.log.2.
var logFile = regexp.MustCompile(`[/.]log\b[^/]*$`)

// StopIdle stops the Caddy that runs in the test's own process, after its clients have
// disconnected. It checks for leaks before and after, because a stop hides a hanging connection.
func StopIdle(tb testing.TB, stop func() error) {
	tb.Helper()
	node := inuse.Read().Node
	defer func() {
		if err := stop(); err != nil {
			tb.Error(err)
		}
		if node != nil {
			AwaitNoLeaks(tb, node.CheckIdle)
		}
	}()
	AwaitNoLeaks(tb, func() error { return takeCensus().check() })
}

// AwaitNoLeaks polls a leak check until it passes. It skips the check if the test has failed,
// because such a test may not have closed its clients.
func AwaitNoLeaks(tb testing.TB, check func() error) {
	tb.Helper()
	const maxPause = 250 * time.Millisecond // A check stops the world.
	deadline := time.Now().Add(Patience)
	for pause := time.Millisecond; !tb.Failed(); pause = min(2*pause, maxPause) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			tb.Fatal(err)
		}
		time.Sleep(pause)
	}
}

// checkProcess checks a process that runs nothing but Caddy, and had some descriptors before.
func checkProcess(before map[string]descriptor) error {
	c := takeCensus()
	// One connection is the probe's.
	return errors.Join(c.check(), checkDescriptors(before, openDescriptors(), c.links+1))
}

// census is what the lock server of this process has in use. It is compared with what an idle
// server needs and not with an earlier census, because tests restart and reconfigure nodes.
type census struct {
	inuse.State
	peers, links int
	// stacks belong to the server's goroutines.
	stacks []string
}

const module = "github.com/caddylock/caddylock/"

func takeCensus() census {
	c := census{State: inuse.Read()}
	if c.Node != nil {
		for _, peer := range c.Node.Status().Peers {
			if !peer.This {
				c.peers++
			}
			if peer.Linked {
				c.links++
			}
		}
	}
	var all strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 2)
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if belongsToServer(stack) {
			c.stacks = append(c.stacks, stack)
		}
	}
	return c
}

// belongsToServer reports whether a goroutine runs code of the server, or was started by it.
func belongsToServer(stack string) bool {
	ofTest := strings.Contains(stack, "_test.go:") || strings.Contains(stack, module+"test/clustertest.")
	return strings.Contains(stack, module) && !ofTest && !permanent.MatchString(stack)
}

// permanent matches goroutines that last as long as the process: event loops, and goroutines
// that an init function starts.
var permanent = regexp.MustCompile(`created by \S+(/eventloop\.|\.init\.\d+ )`)

// acceptedLink is the function that serves a link that the peer has dialled. Such a link has a slot.
const acceptedLink = "(*Links).Accept("

// lastingGoroutines returns how many goroutines of an idle server may be in which function.
// A new goroutine that lasts as long as the server needs a line here.
func (c census) lastingGoroutines() map[string]int {
	if c.Node == nil {
		return nil
	}
	return map[string]int{
		"(*Node).sweep(":        1,
		"(*Node).storeBounds(":  1,
		"(*Node).pingSelf(":     1,
		"(*revocations).watch(": 1,
		"claim.drain(":          c.Addresses,
		"(*dialler).run(":       c.peers,
		"(*Link).writeAll(":     c.links,
		acceptedLink:            c.links,
	}
}

func (c census) check() error {
	var errs []error
	if c.Node != nil {
		errs = append(errs, c.Node.CheckIdle())
	}
	if c.References > 1 {
		errs = append(errs, fmt.Errorf("%d configurations refer to the node, want 1", c.References))
	}
	found, extra := matchGoroutines(c.stacks, c.lastingGoroutines())
	if len(extra) > 0 {
		errs = append(errs, fmt.Errorf("%d goroutines are not in lastingGoroutines, the first:\n%s", len(extra), extra[0]))
	}
	if c.Slots != found[acceptedLink] || c.Pending+c.Proved > c.Slots {
		errs = append(errs, fmt.Errorf("%d slots are taken (%d pending, %d proved), want %d for peers",
			c.Slots, c.Pending, c.Proved, found[acceptedLink]))
	}
	return errors.Join(errs...)
}

// matchGoroutines counts the goroutines in each function up to its limit, and returns the others.
func matchGoroutines(stacks []string, limits map[string]int) (found map[string]int, extra []string) {
	found = make(map[string]int)
	extra = slices.DeleteFunc(slices.Clone(stacks), func(stack string) bool {
		for function, limit := range limits {
			if found[function] < limit && strings.Contains(stack, function) {
				found[function]++
				return true
			}
		}
		return false
	})
	return found, extra
}

// descriptor is an open file, listener or connection.
type descriptor struct {
	// name is the path of a file, or the addresses of a socket.
	name      string
	connected bool
}

// checkDescriptors looks at the descriptors that were opened since before. It allows a number
// of connections, and one descriptor for each file and listening address.
func checkDescriptors(before, now map[string]descriptor, maxConnections int) (err error) {
	var connections []string
	seen := make(map[string]bool)
	for id, d := range now {
		switch _, old := before[id]; {
		case old:
		case d.connected:
			connections = append(connections, d.name)
		case seen[d.name]:
			err = fmt.Errorf("%s is open more than once", d.name)
		default:
			seen[d.name] = true
		}
	}
	if len(connections) > maxConnections {
		err = errors.Join(err, fmt.Errorf("%d sockets are open, want at most %d: %.1000s",
			len(connections), maxConnections, strings.Join(connections, ", ")))
	}
	return err
}
