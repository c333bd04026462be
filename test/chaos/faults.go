//go:build linux

package chaos

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// faults lists all faults. Changing their order changes the plan of every seed.
var faults = slices.Concat(processFaults, networkFaults, machineFaults, configurationFaults, clientFaults, quorumFaults)

const (
	moment = 100 * time.Millisecond
	second = time.Second
	// adminTimeout bounds an admin request to a node that may be paused.
	adminTimeout = 2 * second
)

var processFaults = []*fault{
	{name: "the active node is killed", harm: harmlessInSync, longest: 3 * second, begin: kill((*testbed).active)},
	{name: "a standby is killed", harm: harmlessAlone, longest: 3 * second, begin: kill((*testbed).standby)},
	{name: "the active node and a standby are killed", harm: losesGrants, longest: 3 * second, begin: kill((*testbed).active, (*testbed).standby)},
	{name: "all nodes are killed", harm: losesGrants, longest: 2 * second, begin: killAll},
	{name: "a node is killed while it hands off", harm: losesGrants, longest: 2 * second, begin: killInHandoff((*testbed).active)},
	{name: "a node is killed while the active one hands off", harm: losesGrants, longest: 2 * second, begin: killInHandoff((*testbed).standby)},
	{name: "the active node is paused for less than a lease", harm: twoActives, shortest: moment, longest: 4 * second, begin: pause((*testbed).active)},
	{name: "the active node is paused for more than a lease", harm: twoActives, shortest: longLease + second, longest: longLease + 2*second, begin: pause((*testbed).active)},
	{name: "a standby is paused", harm: twoActives, shortest: moment, longest: 4 * second, begin: pause((*testbed).standby)},
	{name: "a node is restarted", planned: true, longest: second, begin: restart},
	{name: "the active node hands off", longest: second, begin: func(bed *testbed, _ *rand.Rand) func() {
		bed.handOff()
		return noop
	}},
}

func noop() {}

// active returns a node that claims to be active, or else any running node, or nil.
func (bed *testbed) active(r *rand.Rand) *clustertest.Node {
	if active := bed.cluster.ActiveNodes(); len(active) > 0 {
		return active[r.IntN(len(active))]
	}
	return bed.standby(r)
}

// standby returns a running node that does not claim to be active, or nil.
func (bed *testbed) standby(r *rand.Rand) *clustertest.Node {
	active := bed.cluster.ActiveNodes()
	others := slices.DeleteFunc(bed.cluster.Running(), func(n *clustertest.Node) bool { return slices.Contains(active, n) })
	if len(others) == 0 {
		return nil
	}
	return others[r.IntN(len(others))]
}

func (bed *testbed) randomNode(r *rand.Rand) *clustertest.Node {
	return bed.cluster.Nodes[r.IntN(len(bed.cluster.Nodes))]
}

// nodePicker chooses the node for a fault. It may return nil.
type nodePicker = func(bed *testbed, r *rand.Rand) *clustertest.Node

// kill kills the chosen nodes, and starts them again when the fault ends.
func kill(pickers ...nodePicker) injector {
	return func(bed *testbed, r *rand.Rand) func() {
		var killed []*clustertest.Node
		for _, pick := range pickers {
			if n := pick(bed, r); n != nil {
				n.Kill()
				killed = append(killed, n)
			}
		}
		return func() { startStopped(killed) }
	}
}

func killAll(bed *testbed, _ *rand.Rand) (end func()) { return killNodes(bed.cluster.Nodes) }

// killNodes kills the nodes that are running, and starts all of them when the fault ends.
func killNodes(nodes []*clustertest.Node) (end func()) {
	for _, n := range nodes {
		if n.Running() {
			n.Kill()
		}
	}
	return func() { startStopped(nodes) }
}

func startStopped(nodes []*clustertest.Node) {
	for _, n := range nodes {
		if !n.Running() {
			n.Start()
		}
	}
}

// handOff asks the active node to hand off. That may fail for lack of a standby.
func (bed *testbed) handOff() {
	for _, n := range bed.cluster.ActiveNodes() {
		_, _ = n.AdminRequest(adminTimeout, http.MethodPost, "/lock/handoff", "")
	}
}

// killInHandoff kills a node up to 20 ms after requesting a handoff.
func killInHandoff(victim nodePicker) injector {
	return func(bed *testbed, r *rand.Rand) func() {
		n := victim(bed, r)
		if n == nil {
			return noop
		}
		var request sync.WaitGroup
		request.Go(bed.handOff)
		time.Sleep(time.Duration(r.IntN(20_000)) * time.Microsecond)
		n.Kill()
		request.Wait()
		return func() { startStopped([]*clustertest.Node{n}) }
	}
}

// pause suspends a node with SIGSTOP.
func pause(victim nodePicker) injector {
	return func(bed *testbed, r *rand.Rand) func() {
		n := victim(bed, r)
		if n == nil {
			return noop
		}
		n.Signal(syscall.SIGSTOP)
		return func() {
			if n.Running() {
				n.Signal(syscall.SIGCONT)
			}
		}
	}
}

// restart stops a node gracefully, and starts it again when the fault ends.
func restart(bed *testbed, r *rand.Rand) (end func()) {
	n := bed.randomNode(r)
	n.Stop()
	return n.Start
}

var configurationFaults = []*fault{
	{name: "every 50 ms a node is reloaded", shortest: second, longest: 4 * second, begin: reloadInTurn},
	{name: "nodes get invalid configurations", longest: moment, begin: loadInvalidConfigs},
	{name: "nodes get new certificates", longest: second, begin: rotateCertificates},
}

// reloadInTurn reloads one node after the other.
func reloadInTurn(bed *testbed, _ *rand.Rand) (end func()) {
	return repeatedly(50*time.Millisecond, func(i int) {
		_ = bed.reload(adminTimeout, bed.cluster.Nodes[i%len(bed.cluster.Nodes)]) // The node may be down.
	})
}

// repeatedly calls do in the background, with a pause between calls, until end is called.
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

// loadInvalidConfigs loads one configuration that does not parse and one that fails to start.
func loadInvalidConfigs(bed *testbed, _ *rand.Rand) (end func()) {
	for _, n := range bed.cluster.Nodes {
		config := bed.cluster.Config(n, bed.cluster.Addrs()...)
		for _, invalid := range []string{
			strings.Replace(config, "heartbeat 100ms", "heartbeat never", 1),
			// Listening fails, because no host has this address.
			strings.Replace(config, "layer4 {", "layer4 {\n\t\t192.0.2.1:7301 {\n\t\t\troute {\n\t\t\t\tlock\n\t\t\t}\n\t\t}", 1),
		} {
			if err := load(adminTimeout, n, invalid); err == nil {
				bed.tb.Errorf("%s accepted an invalid configuration:\n%s", n.Addr, invalid)
			}
		}
	}
	return noop
}

// rotateCertificates gives each node a new certificate from a random trusted CA.
func rotateCertificates(bed *testbed, r *rand.Rand) (end func()) {
	for _, n := range bed.cluster.Nodes {
		bed.issueCertificate(n, bed.trusted[r.IntN(len(bed.trusted))])
		_ = bed.reload(adminTimeout, n) // The node may be down.
	}
	return noop
}
