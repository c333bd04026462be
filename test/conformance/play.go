//go:build unix

package conformance

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/conformance/proxy"
	"github.com/caddylock/caddylock/test/conformance/script"
	"github.com/caddylock/caddylock/test/poll"
)

type step = script.Step

// stepKinds has the steps by their verbs, except for repeat and the driver's commands.
var stepKinds = map[string]func(*play, step) error{
	"set": (*play).set, "assert": (*play).assert, "sleep": (*play).sleep, "now": (*play).now, "gap": (*play).gap,

	"env": (*play).env, "needs": (*play).needs, "pending": onCall((*call).pending), "ignore-reports": onCall((*call).ignoreReports),
	"signal": (*play).signal, "exit": (*play).exit,

	"chmod": (*play).chmod, "write": (*play).write, "prepend": (*play).prepend, "reissue": (*play).reissue,

	"server": (*play).server, "handoff": onNode((*play).handoff), "active": onNode((*play).awaitActive),
	"start": onNode((*play).start), "stop": onNode((*play).stop), "crash": onNode((*play).crash),
	"rival": (*play).rival, "until": (*play).until, "remove-token": onNode((*play).removeToken),

	proxy.Sent: (*play).awaitEvent, proxy.Received: (*play).awaitEvent,
	proxy.Connected: (*play).awaitEvent, proxy.Disconnected: (*play).awaitEvent,
	"count": (*play).count, "mark": (*play).mark, "connections": (*play).connections,

	"cut": (*play).strike, "reset": (*play).strike, "freeze": (*play).strike, "inject": (*play).strike,
	"thaw": (*play).thaw, "refuse": (*play).setListening, "accept": (*play).setListening,
	"on": (*play).on, "heal": (*play).heal,
}

// starting bounds the drivers that start at once. A start keeps a processor busy, and many of them
// would disturb the timing of the running plays.
var starting = make(chan struct{}, runtime.GOMAXPROCS(0))

// LacksError is the feature that a scenario needs and its driver lacks.
type LacksError string

func (e LacksError) Error() string { return "lacks " + string(e) }

// play is the state of one scenario with one client. Only its own goroutine runs steps.
type play struct {
	t      testing.TB
	supply *Drivers
	// shares reports whether the drivers come from earlier scenarios and go on to later ones.
	shares   bool
	patience time.Duration
	log      *transcript
	vars     script.Vars
	// dir is a temporary directory.
	dir string

	drivers map[string]*driver
	envs    map[string][]string
	calls   map[string]*call

	setup setup
	// tls is what the proxies use for new connections.
	tls   atomic.Pointer[tls.Config]
	nodes []*node
	// rivalReplies has the replies that the rival did not wait for.
	rivalReplies mailbox[string]
	background   sync.WaitGroup

	network proxy.Network
	faults  faults
	// disturbed reports whether a step has given a connection a reason to end.
	disturbed bool
	// marked is the index of the first visible event, and matched has those that steps have used.
	marked  int
	matched map[int]bool
}

// Play plays a scenario to a client's drivers, and returns the transcript. A step waits for at most
// patience. Play uses t only to reserve ports.
func Play(t testing.TB, scenario script.Scenario, drivers *Drivers, patience time.Duration) (string, error) {
	p := &play{
		t: t, supply: drivers, shares: drivers.mayShare(scenario.Steps), patience: patience,
		log: &transcript{start: time.Now()}, vars: script.Vars{},
		drivers: map[string]*driver{}, envs: map[string][]string{}, calls: map[string]*call{}, matched: map[int]bool{},
	}
	p.network.Fault, p.network.Logf = p.faults.choose, p.log.addf
	defer p.cleanUp()
	err := p.run(scenario)
	return p.log.String(), err
}

func (p *play) run(scenario script.Scenario) error {
	steps := scenario.Steps
	if steps[0].Verb != "server" {
		steps = slices.Insert(slices.Clone(steps), 0, step{Line: steps[0].Line - 1, Text: "server", Verb: "server"})
	}
	for i, s := range steps {
		p.log.addStep(s)
		if err := p.do(s); err != nil {
			return fmt.Errorf("%s:%d: %s\n%w", scenario.File, s.Line, s.Text, err)
		}
		if i > 0 {
			continue
		}
		if err := p.startDrivers(steps); err != nil {
			return err
		}
	}
	p.log.addf("end of the scenario")
	if err := p.finish(); err != nil {
		return fmt.Errorf("%s:%d: after the last step: %w", scenario.File, steps[len(steps)-1].Line, err)
	}
	return nil
}

func (p *play) do(s step) (err error) {
	if s.Verb, err = p.vars.Expand(s.Verb); err != nil {
		return err
	}
	if slices.Contains(disturbingVerbs, s.Verb) {
		if err := p.endQuiet(); err != nil {
			return err
		}
	}
	switch kind := stepKinds[s.Verb]; {
	case p.calls[s.Verb] != nil && s.ID == "" && len(s.Args) == 0 && s.Want != nil:
		return p.expect(p.calls[s.Verb], s.Want)
	case kind != nil:
		return kind(p, s)
	case s.Verb == "repeat":
		return p.repeat(s)
	case slices.Contains(commandVerbs, s.Verb):
		return p.send(s)
	}
	return fmt.Errorf("%q is not a step, a command or the ID of a command", s.Verb)
}

// startDrivers starts the drivers before the scenario's leases begin to run. A driver that gets
// variables has to start later, with its first command.
func (p *play) startDrivers(steps []step) error {
	for _, s := range steps {
		if slices.ContainsFunc(steps, func(e step) bool { return e.Verb == "env" && e.Driver == s.Driver }) {
			continue
		}
		if _, err := p.driver(s.Driver); err != nil {
			return err
		}
	}
	return nil
}

// finish makes the checks that apply to every scenario.
func (p *play) finish() error {
	if err := errors.Join(p.endQuiet(), p.faults.checkUsed()); err != nil {
		return err
	}
	p.faults.clear()
	for name, d := range p.drivers {
		if d.open && !d.dismissed {
			if err := p.send(step{Driver: name, Verb: "close"}); err != nil {
				return err
			}
		}
	}
	err := p.poll(func() error {
		if open, _ := p.network.Open(proxy.All); open > 0 {
			return fmt.Errorf("%d connections are still open after close", open)
		}
		return nil
	})
	for _, d := range p.drivers {
		if err == nil && !d.dismissed && !(p.shares && d.isIdle()) {
			err = p.dismiss(d)
		}
		err = errors.Join(err, d.checkOutput())
	}
	if err = errors.Join(err, checkRequests(p.network.Events())); err != nil {
		return err
	}
	for name, d := range p.drivers {
		if !d.dismissed {
			delete(p.drivers, name)
			p.supply.put(d)
		}
	}
	return nil
}

func (p *play) cleanUp() {
	for _, d := range p.drivers {
		d.kill()
	}
	for _, n := range p.nodes {
		n.kill()
	}
	p.network.Close()
	p.background.Wait()
}

// poll calls check until it succeeds. It gives up early if a driver has failed.
func (p *play) poll(check func() error) error {
	ctx, giveUp := context.WithCancelCause(context.Background())
	defer giveUp(nil)
	return poll.Within(ctx, p.patience, func() error {
		err := check()
		if err == nil {
			return nil
		}
		for _, d := range p.drivers {
			if failure := d.checkAlive(); failure != nil {
				giveUp(failure)
			}
		}
		return err
	})
}

// args returns the arguments of a step with the values of their variables. It checks their number.
func (p *play) args(s step, least, most int) (args []string, err error) {
	if len(s.Args) < least || len(s.Args) > most {
		return nil, fmt.Errorf("%s cannot take %d arguments", s.Verb, len(s.Args))
	}
	args = make([]string, len(s.Args))
	for i := 0; i < len(args) && err == nil; i++ {
		args[i], err = p.vars.Expand(s.Args[i])
	}
	return args, err
}

// match matches a value and keeps the variables that the pattern sets.
func (p *play) match(what, pattern, value string) error {
	vars, ok := p.vars.Match(pattern, value)
	if !ok {
		return fmt.Errorf("%s is %q, want %s", what, value, p.vars.Show(pattern))
	}
	p.vars = vars
	return nil
}
