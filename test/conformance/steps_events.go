//go:build unix

package conformance

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/conformance/proxy"
	"github.com/caddylock/caddylock/test/conformance/script"
)

// filters has patterns for the properties of a connection or an event, by name.
type filters map[string]string

// cutFilters removes the leading filters from words.
func cutFilters(words []string) (f filters, rest []string) {
	for f = (filters{}); len(words) > 0; words = words[1:] {
		name, pattern, _ := strings.Cut(words[0], "=")
		if !slices.Contains([]string{"node", "conn", "hello", "at"}, name) {
			break
		}
		f[name] = pattern
	}
	return f, words
}

func (f filters) match(vars script.Vars, l proxy.Label, at string) (_ script.Vars, ok bool) {
	values := map[string]string{"node": strconv.Itoa(l.Node), "conn": strconv.Itoa(l.Conn), "hello": l.Hello, "at": at}
	for name, pattern := range f {
		if vars, ok = vars.Match(pattern, values[name]); !ok {
			return nil, false
		}
	}
	return vars, true
}

// selector parses words that must all be filters. Their variables must be set, because a misspelled
// one would select every connection.
func (p *play) selector(words []string) (func(proxy.Label) bool, error) {
	f, rest := cutFilters(words)
	if len(rest) > 0 {
		return nil, fmt.Errorf("%q is not a filter", rest[0])
	}
	_, err := p.vars.Expand(words...)
	return func(l proxy.Label) bool {
		_, ok := f.match(p.vars, l, "")
		return ok
	}, err
}

// eventPattern matches an event with the variables of the step that made it.
type eventPattern func(proxy.Event) (script.Vars, bool)

func (p *play) parseEvent(words []string) (eventPattern, error) {
	errForm := errors.New(`an event is "sent LINE", "received LINE", "connected" or "disconnected"`)
	if len(words) == 0 {
		return nil, errForm
	}
	kind, vars := words[0], p.vars
	f, line := cutFilters(words[1:])
	if len(line) == 0 && (kind == proxy.Connected || kind == proxy.Disconnected) {
		line = []string{"..."}
	} else if len(line) == 0 || kind != proxy.Sent && kind != proxy.Received {
		return nil, errForm
	}
	for _, word := range words {
		// The opposite of an unset variable matches nothing, so a count of 0 could not fail.
		if _, err := vars.Expand(word); err != nil && strings.Contains(word, "!$") {
			return nil, err
		}
	}
	return func(e proxy.Event) (script.Vars, bool) {
		if e.Kind == kind {
			if next, ok := vars.MatchLine(line, e.Line); ok {
				return f.match(next, e.Label, p.log.millis(e.At))
			}
		}
		return nil, false
	}, nil
}

func (p *play) awaitEvent(s step) error {
	if s.Want != nil {
		return errors.New("an event takes no ->; use count")
	}
	matches, err := p.parseEvent(append([]string{s.Verb}, s.Args...))
	if err != nil {
		return err
	}
	next, missing := p.marked, fmt.Errorf("no such event: %s %s", s.Verb, p.vars.Show(s.Args...))
	return p.poll(func() error {
		for events := p.network.Events(); next < len(events); next++ {
			if p.matched[next] {
				continue
			}
			if vars, ok := matches(events[next]); ok {
				p.vars, p.matched[next] = vars, true
				return nil
			}
		}
		return missing
	})
}

func (p *play) count(s step) error {
	matches, err := p.parseEvent(s.Args)
	if err != nil {
		return err
	}
	want := p.vars.Show(s.Want...)
	least, _, ok := script.Bounds(want)
	if !ok {
		return errors.New(`write "count EVENT -> RANGE"`)
	}
	next, n := p.marked, 0
	check := func() error { return p.match("the number of events", want, strconv.Itoa(n)) }
	err = p.poll(func() error {
		for events := p.network.Events(); next < len(events); next++ {
			if _, ok := matches(events[next]); ok {
				n++
			}
		}
		if float64(n) < least {
			return check()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return check()
}

func (p *play) mark(step) error {
	p.marked = len(p.network.Events())
	return nil
}

func (p *play) connections(s step) error {
	selects, err := p.selector(s.Args)
	if err != nil {
		return err
	}
	if len(s.Want) != 1 {
		return errors.New(`write "connections -> NUMBER"`)
	}
	return p.poll(func() error {
		_, greeted := p.network.Open(selects)
		return p.match("the number of connections", s.Want[0], strconv.Itoa(greeted))
	})
}

// checkRequests fails if a client sent a malformed line, even one that a fault dropped.
func checkRequests(events []proxy.Event) error {
	for _, e := range events {
		// The client of a scenario may try TLS at a plain listener, and then sends no H.
		if e.Kind != proxy.Sent || e.Hello == "" {
			continue
		}
		if err, ok := errors.AsType[wire.Malformed](wire.ParseRequest([]byte(e.Line), new(wire.Request))); ok {
			return fmt.Errorf("the client sent the malformed line %q: %w", e.Line, err)
		}
	}
	return nil
}
