//go:build unix

package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/caddylock/caddylock/test/conformance/proxy"
	"github.com/caddylock/caddylock/test/conformance/script"
)

// every is the count of a fault that lasts until heal.
const every = math.MaxInt

// fault is an "on" step.
type fault struct {
	line        int
	matches     eventPattern
	action      func(script.Vars) proxy.Action
	times, used int
}

// faults is safe for concurrent use.
type faults struct {
	mu   sync.Mutex
	list []*fault
}

func (f *faults) add(next *fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = append(f.list, next)
}

func (f *faults) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.list = nil
}

func (f *faults) choose(e proxy.Event) proxy.Action {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, next := range f.list {
		if vars, ok := next.matches(e); ok && next.used < next.times {
			next.used++
			return next.action(vars)
		}
	}
	return nil
}

// checkUsed keeps a scenario from passing only because its fault never happened.
func (f *faults) checkUsed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, next := range f.list {
		if next.used == 0 && next.times != every {
			return fmt.Errorf("the fault of line %d never happened", next.line)
		}
	}
	return nil
}

func (p *play) on(s step) error {
	times, words := cutCount(s.Args)
	if len(words) > 0 && words[0] == "every" {
		times, words = every, words[1:]
	}
	arrow := slices.Index(words, "=>")
	if arrow < 0 || arrow == len(words)-1 {
		return errors.New(`write "on EVENT => ACTION"`)
	}
	matches, err := p.parseEvent(words[:arrow])
	if err != nil {
		return err
	}
	f := &fault{line: s.Line, matches: matches, times: max(times, 1)}
	if verb, args := words[arrow+1], words[arrow+2:]; verb == "reply" {
		f.action = func(vars script.Vars) proxy.Action { return proxy.Reply(vars.Show(args...)) }
	} else if action, err := parseAction(verb, p.vars.Show(args...)); err == nil {
		f.action = func(script.Vars) proxy.Action { return action }
	} else {
		return err
	}
	p.faults.add(f)
	return nil
}

var plainActions = map[string]proxy.Action{
	"drop": proxy.Drop, "hold": proxy.Hold, "split": proxy.Split,
	"cut": proxy.Cut, "reset": proxy.Reset, "freeze": proxy.Freeze,
}

func parseAction(verb, arg string) (proxy.Action, error) {
	switch {
	case arg == "" && plainActions[verb] != nil:
		return plainActions[verb], nil
	case verb == "delay":
		d, err := time.ParseDuration(arg)
		return proxy.Delay(d), err
	case verb == "cut":
		n, err := strconv.Atoi(arg)
		return proxy.CutAfter(n), err
	}
	return nil, fmt.Errorf("%q is not an action", strings.TrimSpace(verb+" "+arg))
}

func (p *play) heal(step) error {
	p.faults.clear()
	return nil
}

// strike applies a fault to the open connections. It waits until there is one.
func (p *play) strike(s step) error {
	action, words := plainActions[s.Verb], s.Args
	if s.Verb == "inject" {
		_, rest := cutFilters(words)
		line, err := p.vars.Expand(rest...)
		if err != nil {
			return err
		}
		action, words = proxy.Reply(line), words[:len(words)-len(rest)]
	}
	selects, err := p.selector(words)
	if err != nil {
		return err
	}
	return p.poll(func() error {
		if !p.network.Apply(selects, action) {
			return errors.New("no such connection is open")
		}
		return nil
	})
}

func (p *play) thaw(s step) error {
	selects, err := p.selector(s.Args)
	if err == nil {
		p.network.Thaw(selects)
	}
	return err
}

func (p *play) setListening(s step) error {
	selects, err := p.selector(s.Args)
	if err != nil {
		return err
	}
	for _, n := range p.nodes {
		switch {
		case !selects(proxy.Label{Node: n.number}):
		case s.Verb == "refuse":
			n.refuse()
		default:
			err = cmp.Or(err, p.accept(n))
		}
	}
	return err
}
