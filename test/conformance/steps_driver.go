//go:build unix

package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var (
	commandVerbs = strings.Fields(`open open-env acquire run leave cancel release renew detach check watch
		release-token renew-token query holder campaign spread leader resign fake close`)
	timeFields = strings.Fields("lease margin interval wait at-least at-most monitor block ping-interval ping-timeout dial-timeout unavailable-after")
	// features are what a driver may lack.
	features = strings.Fields("cancel exit-release election fake pools spread")
	// plainer undoes the escapes that the protocol does not need, for readable transcripts.
	plainer = strings.NewReplacer("+", "%20", "%2F", "/", "%3A", ":", "%2C", ",")
)

// driver returns the named driver, and starts it if necessary.
func (p *play) driver(name string) (*driver, error) {
	if d := p.drivers[name]; d != nil {
		return d, nil
	}
	if p.shares {
		if d := p.supply.take(); d != nil {
			d.cast(name, p.log)
			p.drivers[name] = d
			return d, nil
		}
	}
	starting <- struct{}{}
	defer func() { <-starting }()
	d, err := startDriver(name, p.supply.Command, append([]string{"LOCK_ADDR=" + p.vars["addrs"]}, p.envs[name]...), p.log)
	if err != nil {
		return nil, fmt.Errorf("starting the driver: %w", err)
	}
	p.drivers[name] = d
	line, err := d.greeting.await(p, fmt.Errorf(`%s did not print and flush "ready"`, d))
	if err != nil {
		return nil, err
	}
	word, lacks, _ := strings.Cut(line, " lacks=")
	if word != "ready" {
		return nil, fmt.Errorf(`%s began with %q, want "ready"`, d, line)
	}
	d.lacks = strings.Split(lacks, ",")
	return d, nil
}

func (p *play) send(s step) error {
	id, idErr := p.vars.Expand(cmp.Or(s.ID, strconv.Itoa(len(p.calls)+1)))
	fields, fieldsErr := p.encodeFields(s)
	d, err := p.driver(s.Driver)
	if err := cmp.Or(idErr, fieldsErr, err); err != nil {
		return err
	}
	if p.calls[id] != nil {
		return fmt.Errorf("the ID %s is used twice", id)
	}
	if p.calls[id], err = d.send(id, s.Verb, fields, p.patience); err != nil {
		return err
	}
	switch {
	case s.Want != nil:
		return p.expect(p.calls[id], s.Want)
	case s.ID == "":
		return p.expect(p.calls[id], []string{"ok"})
	}
	return nil
}

func (p *play) encodeFields(s step) ([]string, error) {
	fields, err := p.args(s, 0, math.MaxInt)
	if err != nil {
		return nil, err
	}
	if s.Verb == "open" && !slices.ContainsFunc(fields, func(f string) bool { return strings.HasPrefix(f, "addr=") }) {
		fields = append(fields, "addr="+p.vars["addrs"])
	}
	for i, field := range fields {
		name, value, ok := strings.Cut(field, "=")
		if !ok {
			return nil, fmt.Errorf("%q is not name=value", field)
		}
		if d, err := time.ParseDuration(value); err == nil && slices.Contains(timeFields, name) {
			value = strconv.FormatInt(d.Milliseconds(), 10)
		}
		fields[i] = name + "=" + plainer.Replace(url.QueryEscape(value))
	}
	return fields, nil
}

func (p *play) expect(c *call, want []string) error {
	got, err := c.answers.await(p, fmt.Errorf("no answer to %s %s", c.id, c.verb))
	if err != nil {
		return err
	}
	if got.outcome == "ok" && slices.Contains([]string{"open", "open-env", "close"}, c.verb) {
		c.driver.open = c.verb != "close"
	}
	if p.match("the outcome", want[0], got.outcome) != nil {
		return fmt.Errorf("want %s from %s, got %s", want[0], c.verb, got)
	}
	for _, field := range want[1:] {
		name, pattern, ok := strings.Cut(field, "=")
		if !ok {
			return fmt.Errorf("%q is not name=pattern", field)
		}
		if err := p.match(name, pattern, got.fields[name]); err != nil {
			return err
		}
	}
	return nil
}

// onCall makes a step whose only argument is the ID of a command.
func onCall(do func(*call) error) func(*play, step) error {
	return func(p *play, s step) error {
		args, err := p.args(s, 1, 1)
		if err != nil {
			return err
		}
		c := p.calls[args[0]]
		if c == nil {
			return fmt.Errorf("no command has the ID %s", args[0])
		}
		return do(c)
	}
}

func (c *call) pending() error {
	if got, ok := c.answers.take(); ok {
		return fmt.Errorf("want no answer yet, got %s", got)
	}
	return nil
}

func (c *call) ignoreReports() error {
	c.answers.ignore(func(a answer) bool { return a.outcome == "reported" })
	return nil
}

func (p *play) env(s step) error {
	if p.drivers[s.Driver] != nil {
		return errors.New("env must come before the driver's other steps")
	}
	args, err := p.args(s, 1, math.MaxInt)
	p.envs[s.Driver] = append(p.envs[s.Driver], args...)
	return err
}

func (p *play) needs(s step) error {
	feature := strings.Join(s.Args, " ")
	if !slices.Contains(features, feature) {
		return fmt.Errorf("write one of %s", strings.Join(features, ", "))
	}
	d, err := p.driver(s.Driver)
	if err == nil && slices.Contains(d.lacks, feature) {
		return LacksError(feature)
	}
	return err
}

func (p *play) signal(s step) error {
	d, err := p.driver(s.Driver)
	if err != nil {
		return err
	}
	switch strings.Join(s.Args, " ") {
	case "stop":
		return d.signal(syscall.SIGSTOP)
	case "continue":
		return d.signal(syscall.SIGCONT)
	case "kill":
		defer d.kill()
		return d.checkAlive()
	}
	return errors.New("write stop, continue or kill")
}

func (p *play) exit(s step) error {
	d, err := p.driver(s.Driver)
	if err != nil {
		return err
	}
	return p.dismiss(d)
}

// dismiss ends a driver's input and expects a clean exit.
func (p *play) dismiss(d *driver) error {
	if err := cmp.Or(d.checkAlive(), d.input.Close()); err != nil {
		return err
	}
	d.dismissed = true
	err := p.poll(func() error {
		if !d.hasExited() {
			return fmt.Errorf("%s did not exit at the end of its input", d)
		}
		return nil
	})
	if err == nil && !d.cmd.ProcessState.Success() {
		return fmt.Errorf("%s ended with %s", d, d.cmd.ProcessState)
	}
	return err
}
