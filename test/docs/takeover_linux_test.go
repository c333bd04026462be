package docs

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/conformance/proxy"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/poll"
)

// Each library holds a lock, and waits for another, while the cluster of "init" changes its active node twice.
func TestLibrariesKeepTheirConnectionsThroughHandoffAndKill(t *testing.T) {
	effort.SkipIfQuick(t)
	// This is not parallel, because a client rightly gives up a node that the other tests starve.
	team := &dayTeam{source: "../..", drivers: map[string]string{"go": "go-driver"}}
	for _, language := range languages.All {
		t.Run("build/"+language, func(t *testing.T) { team.buildDrivers(t, language) })
	}
	d := startDay(t)
	token := d.run(as("billing", "caddylock acquire billing/queue --lease 10m"))
	d.save("tap.env", d.tap.addresses.Replace(readFile(t, os.DirFS(d.dir), "teams/billing/client.env")))

	var drivers []*process // in the order of the queue
	for name, command := range team.drivers {
		driver := d.start("set -a; . ./tap.env; LOCK_NAME=" + name + "; exec " + command)
		drivers = append(drivers, driver)
		connectLibrary(driver, "billing/queue")
		driver.call("held", "acquire key=billing/"+name)
		driver.enter("waiter acquire key=billing/queue")
		awaitWaiters(driver, "billing/queue", len(drivers))
	}

	for i, takeover := range []string{
		as("billing", "caddylock handoff --for 1h --to "+d.nodes[1]),
		"kill -9 $(cat '" + d.nodeDir(d.nodes[1]) + "/pid')",
	} {
		poll.Until(t, "no node reports a problem", func() bool { return d.problems() == nil })
		poll.Until(t, "each library has one connection to each node", func() bool {
			open, greeted := d.tap.Open(proxy.All)
			return open == greeted && open == len(drivers)*len(d.nodes)
		})
		before := len(d.tap.Events())
		d.run(takeover)
		for j, driver := range drivers {
			driver.call(fmt.Sprint("acquire", i), fmt.Sprintf("acquire key=billing/%d/%d", i, j))
			driver.call(fmt.Sprint("renew", i), "renew lock=held lease=60000")
		}
		defer d.checkNoHello(d.lastGranter(), before) // A late dial counts too.
	}

	d.run(as("billing", "caddylock release billing/queue "+token))
	for _, driver := range drivers {
		driver.await("^waiter ok")
		driver.call("pass", "release lock=waiter")
		driver.call("end", "release lock=held")
	}
}

// call gives a driver a command, which must succeed, and returns the answer.
func (p *process) call(id, command string) string {
	p.t.Helper()
	p.enter(id + " " + command)
	answer := p.await("^" + id + " .*\n")
	if !strings.HasPrefix(answer, id+" ok") {
		p.t.Fatalf("%s\nanswered %q with: %s", p.shell, command, answer)
	}
	return answer
}

func awaitWaiters(driver *process, key string, want int) {
	driver.t.Helper()
	attempt := 0
	poll.Until(driver.t, "the library waits", func() bool {
		attempt++
		answer := driver.call(fmt.Sprint("query", attempt), "query key="+key)
		return slices.Contains(strings.Fields(answer), fmt.Sprint("waiters=", want))
	})
}

// lastGranter returns the number of the node that has sent the latest grant.
func (d *day) lastGranter() int {
	for _, e := range slices.Backward(d.tap.Events()) {
		if e.Kind == proxy.Received && strings.HasPrefix(e.Line, "A") {
			return e.Node
		}
	}
	d.t.Fatal("no grant has passed the tap")
	return 0
}

// checkNoHello fails if a client has opened a connection to a node since the event with that index.
func (d *day) checkNoHello(node, since int) {
	for _, e := range d.tap.Events()[since:] {
		if e.Node == node && e.Kind == proxy.Sent && strings.HasPrefix(e.Line, "H") {
			d.t.Errorf("%s opened a new connection to the successor, node %d", strings.Fields(e.Line)[1], node)
		}
	}
}
