//go:build linux

package chaos

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// faults are all that can go wrong. Their order is part of what a seed means.
var faults = slices.Concat(processFaults, networkFaults, machineFaults, configurationFaults, strangerFaults)

const (
	blink  = 100 * time.Millisecond
	second = time.Second
	// short is how long a node is asked that may be stopped.
	short = 2 * second
)

var processFaults = []*fault{
	{name: "the active node is killed", harm: harmlessInSync, longest: 3 * second, begin: kill((*world).active)},
	{name: "a standby is killed", harm: harmlessAlone, longest: 3 * second, begin: kill((*world).standby)},
	{name: "the active node and a standby are killed", harm: losesGrants, longest: 3 * second, begin: kill((*world).active, (*world).standby)},
	{name: "all nodes are killed", harm: losesGrants, longest: 2 * second, begin: kill((*world).active, (*world).standby, (*world).standby)},
	{name: "a node is killed while it hands off", harm: losesGrants, longest: 2 * second, begin: killInHandoff((*world).active)},
	{name: "a node is killed while the active one hands off", harm: losesGrants, longest: 2 * second, begin: killInHandoff((*world).standby)},
	{name: "the active node is stopped for less than a lease", harm: twoActives, shortest: blink, longest: 4 * second, begin: freeze((*world).active)},
	{name: "the active node is stopped for more than a lease", harm: twoActives, shortest: longLease + second, longest: longLease + 2*second, begin: freeze((*world).active)},
	{name: "a standby is stopped", harm: twoActives, shortest: blink, longest: 4 * second, begin: freeze((*world).standby)},
	{name: "a node is restarted", planned: true, longest: second, begin: restart},
	{name: "the active node hands off", longest: second, begin: func(w *world, _ *rand.Rand) func() {
		w.handOff()
		return nothing
	}},
}

func nothing() {}

// active returns the node that says that it is active; else any that runs, or nil.
func (w *world) active(r *rand.Rand) *clustertest.Node {
	if said := w.cluster.SayActive(); len(said) > 0 {
		return said[r.IntN(len(said))]
	}
	return w.standby(r)
}

// standby returns a node that runs and does not say that it is active; or nil.
func (w *world) standby(r *rand.Rand) *clustertest.Node {
	active := w.cluster.SayActive()
	others := slices.DeleteFunc(slices.Clone(w.cluster.Nodes), func(n *clustertest.Node) bool {
		return !n.Running() || slices.Contains(active, n)
	})
	if len(others) == 0 {
		return nil
	}
	return others[r.IntN(len(others))]
}

// choice chooses a node.
type choice = func(w *world, r *rand.Rand) *clustertest.Node

// kill ends processes in no order at all, and starts them again.
func kill(choices ...choice) func(w *world, r *rand.Rand) (end func()) {
	return func(w *world, r *rand.Rand) func() {
		var killed []*clustertest.Node
		for _, choose := range choices {
			if n := choose(w, r); n != nil {
				n.Kill()
				killed = append(killed, n)
			}
		}
		return func() { startAgain(killed) }
	}
}

func startAgain(nodes []*clustertest.Node) {
	for _, n := range nodes {
		if !n.Running() {
			n.Start()
		}
	}
}

// handOff asks the active node to hand off. It may have no successor.
func (w *world) handOff() {
	for _, n := range w.cluster.SayActive() {
		_, _ = n.Ask(short, http.MethodPost, "/lock/handoff", "")
	}
}

// killInHandoff kills a node some milliseconds after a handoff was asked for.
func killInHandoff(victim choice) func(w *world, r *rand.Rand) (end func()) {
	return func(w *world, r *rand.Rand) func() {
		n := victim(w, r)
		if n == nil {
			return nothing
		}
		asked := make(chan struct{})
		go func() {
			defer close(asked)
			w.handOff()
		}()
		time.Sleep(time.Duration(r.IntN(20_000)) * time.Microsecond)
		n.Kill()
		<-asked
		return func() { startAgain([]*clustertest.Node{n}) }
	}
}

// freeze stops a process that does not know it.
func freeze(victim choice) func(w *world, r *rand.Rand) (end func()) {
	return func(w *world, r *rand.Rand) func() {
		n := victim(w, r)
		if n == nil {
			return nothing
		}
		n.Signal(syscall.SIGSTOP)
		return func() {
			if n.Running() {
				n.Signal(syscall.SIGCONT)
			}
		}
	}
}

// restart stops a node as an operator does, and starts it again.
func restart(w *world, r *rand.Rand) (end func()) {
	n := w.cluster.Nodes[r.IntN(len(w.cluster.Nodes))]
	n.Signal(syscall.SIGTERM)
	n.WantEnd()
	return n.Start
}

var configurationFaults = []*fault{
	{name: "every 50 ms a node is reloaded", shortest: second, longest: 4 * second, begin: reloads},
	{name: "nodes get configurations that are wrong", longest: blink, begin: wrongConfigurations},
	{name: "nodes get other certificates", longest: second, begin: rotate},
}

// reloads reloads one node after the other.
func reloads(w *world, _ *rand.Rand) (end func()) {
	return repeatedly(50*time.Millisecond, func(i int) {
		_ = w.reload(short, w.cluster.Nodes[i%len(w.cluster.Nodes)]) // it may be down
	})
}

// repeatedly calls do at each interval until it is told to end.
func repeatedly(interval time.Duration, do func(i int)) (end func()) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			do(i)
			select {
			case <-stop:
				return
			case <-time.After(interval):
			}
		}
	}()
	return func() {
		close(stop)
		<-stopped
	}
}

// wrongConfigurations loads one that cannot be read, and one that fails when it starts.
func wrongConfigurations(w *world, _ *rand.Rand) (end func()) {
	for _, n := range w.cluster.Nodes {
		config := w.cluster.Config(n, w.cluster.Addrs()...)
		for _, wrong := range []string{
			strings.Replace(config, "heartbeat 100ms", "heartbeat never", 1),
			// Nobody has this address.
			strings.Replace(config, "layer4 {", "layer4 {\n\t\t192.0.2.1:7301 {\n\t\t\troute {\n\t\t\t\tlock\n\t\t\t}\n\t\t}", 1),
		} {
			if err := load(short, n, wrong); err == nil {
				w.tb.Errorf("%s takes this configuration:\n%s", n.Addr, wrong)
			}
		}
	}
	return nothing
}

// rotate gives the nodes certificates of the other authority.
func rotate(w *world, r *rand.Rand) (end func()) {
	for _, n := range w.cluster.Nodes {
		w.trusted[r.IntN(len(w.trusted))].certify(n)
		_ = w.reload(short, n) // it may be down
	}
	return nothing
}
