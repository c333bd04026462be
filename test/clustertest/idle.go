package clustertest

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/inuse"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/watchdog"
)

// WantNoLeaks fails the test if it leaves a node, connection slots, sockets, files or server
// goroutines behind. It is for tests that run Caddy in their own process, which cannot be parallel.
// It ignores Caddy's own goroutines and log files, because some of them outlive a stop.
// Caddy's log appears only if the test fails.
func WantNoLeaks(tb testing.TB) {
	if inuse.Read().Node != nil {
		return // An earlier call in this test has registered the check.
	}
	watchdog.Watch(tb)
	caddytest.ShowLogOnFailure(tb)
	before := openDescriptors()
	check := func() error {
		u := readUsage()
		if u.Node != nil {
			return fmt.Errorf("%d configurations still refer to the node", u.References)
		}
		for id, d := range openDescriptors() {
			if _, old := before[id]; !old && !logFile.MatchString(d.name) {
				return fmt.Errorf("a descriptor is still open: %s", d.name)
			}
		}
		return u.check()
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
	AwaitNoLeaks(tb, func() error { return readUsage().check() })
}

// AwaitNoLeaks polls a leak check until it passes. It skips the check if the test has failed,
// because such a test may not have closed its clients.
func AwaitNoLeaks(tb testing.TB, check func() error) {
	tb.Helper()
	if tb.Failed() {
		return
	}
	if err := poll.Within(context.Background(), Timeout, check); err != nil {
		tb.Fatal(err)
	}
}

// checkProcess checks a process that runs only Caddy. It ignores the descriptors in before.
func checkProcess(before map[string]descriptor) error {
	u := readUsage()
	// One connection belongs to the probe.
	return errors.Join(u.check(), checkDescriptors(before, openDescriptors(), u.links+u.count(relayWriter)+1))
}

// usage lists the resources that the lock server in this process holds. It is compared with the
// needs of an idle server and not with an earlier reading, because tests restart and reconfigure
// nodes.
type usage struct {
	inuse.State
	peers, links int
	// stacks belong to the server's goroutines.
	stacks []string
}

const module = "github.com/caddylock/caddylock/"

func readUsage() usage {
	u := usage{State: inuse.Read()}
	if u.Node != nil {
		for _, peer := range u.Node.Status().Peers {
			if !peer.This {
				u.peers++
			}
			if peer.Linked {
				u.links++
			}
		}
	}
	var all strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 2)
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if belongsToServer(stack) {
			u.stacks = append(u.stacks, stack)
		}
	}
	return u
}

// belongsToServer reports whether a goroutine runs code of the server, or was started by it.
func belongsToServer(stack string) bool {
	fromTest := strings.Contains(stack, "_test.go:") || testKit.MatchString(stack)
	return strings.Contains(stack, module) && !fromTest && !permanent.MatchString(stack)
}

// testKit matches the functions that start and probe processes.
var testKit = regexp.MustCompile(`/test/(caddytest|clustertest)\.`)

// permanent matches goroutines that last as long as the process: event loops, and goroutines
// that an init function starts.
var permanent = regexp.MustCompile(`created by \S+(/eventloop\.|\.init\.\d+ )`)

// acceptedLink is the function that serves a link dialled by a peer. Each such link takes a slot.
const acceptedLink = "(*Links).Accept("

// The functions that serve a relay: one on each side, and one more on the side that accepted it. An
// accepted relay takes a slot too.
const (
	relayWriter   = "(*mux).writeFrames("
	acceptedRelay = "relay.(*Server).Serve("
)

func (u usage) count(function string) int { return strings.Count(strings.Join(u.stacks, ""), function) }

// lastingGoroutines maps a function to the number of goroutines that an idle server may have in it.
// A new goroutine that lasts as long as the server needs a line here.
func (u usage) lastingGoroutines() map[string]int {
	if u.Node == nil {
		return nil
	}
	// Each peer has a relay for questions in each direction, and may have one for front ends.
	relays := 3 * u.peers
	return map[string]int{
		"(*Node).runHousekeeping(":  1,
		"(*Node).spreadAlerts(":     1,
		"(*Node).copyHistory(":      1,
		"(*Copier).follow(":         u.peers,
		"history.(*saver).run(":     1,
		"(*Store).Run(":             1,
		"selfcheck.(*Check).Run(":   1,
		").followCertificates(":     1,
		"(*revocations).watch(":     1,
		"(*fileLock).follow(":       1,
		"claim.drain(":              u.Addresses,
		"retryingListener).Accept(": u.Addresses,
		"(*dialler).run(":           u.peers,
		"(*Link).writeAll(":         u.links,
		acceptedLink:                u.links + u.count(acceptedRelay),
		relayWriter:                 relays,
		"(*mux).readFrames(":        relays - u.count(acceptedRelay),
		"(*Dialer).run(":            1,
	}
}

func (u usage) check() error {
	var errs []error
	if u.Node != nil {
		errs = append(errs, u.Node.CheckIdle())
	}
	if u.References > 1 {
		errs = append(errs, fmt.Errorf("%d configurations refer to the node, want 1", u.References))
	}
	extra := extraGoroutines(u.stacks, u.lastingGoroutines())
	if len(extra) > 0 {
		errs = append(errs, fmt.Errorf("%d goroutines are not in lastingGoroutines, the first:\n%s", len(extra), extra[0]))
	}
	if u.Slots != u.count(acceptedLink) || u.Pending+u.Authorized > u.Slots {
		errs = append(errs, fmt.Errorf("%d slots are taken (%d pending, %d authenticated), want %d for peers",
			u.Slots, u.Pending, u.Authorized, u.count(acceptedLink)))
	}
	return errors.Join(errs...)
}

// extraGoroutines returns the goroutines beyond the limit of each function.
func extraGoroutines(stacks []string, limits map[string]int) []string {
	found := make(map[string]int)
	return slices.DeleteFunc(slices.Clone(stacks), func(stack string) bool {
		for function, limit := range limits {
			if found[function] < limit && strings.Contains(stack, function) {
				found[function]++
				return true
			}
		}
		return false
	})
}

// descriptor is an open file, listener or connection.
type descriptor struct {
	// name is the path of a file, or the addresses of a socket.
	name      string
	connected bool
}

// checkDescriptors checks the descriptors that are in now but not in before. It allows
// maxConnections connections, and one descriptor for each file and listening address. The journal's directory
// has two, because an [os.Root] cannot sync it.
func checkDescriptors(before, now map[string]descriptor, maxConnections int) (err error) {
	var connections []string
	seen := make(map[string]int)
	for id, d := range now {
		switch _, old := before[id]; {
		case old:
		case d.connected:
			connections = append(connections, d.name)
		case seen[d.name] == 0, seen[d.name] == 1 && strings.HasSuffix(d.name, "/lock/journal"):
			seen[d.name]++
		default:
			err = fmt.Errorf("%s is open more than once", d.name)
		}
	}
	if len(connections) > maxConnections {
		err = errors.Join(err, fmt.Errorf("%d sockets are open, want at most %d: %.1000s",
			len(connections), maxConnections, strings.Join(connections, ", ")))
	}
	return err
}
