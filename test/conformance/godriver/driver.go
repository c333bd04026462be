// Package godriver is the conformance driver of the Go client. test/conformance/drivers.md defines its
// commands.
package godriver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/client"
)

// Main answers the commands on standard input until it ends.
func Main() {
	fmt.Println("ready lacks=exit-release") // Go runs no code after main.
	var d driver
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		c := d.register(lines.Text())
		go func() { c.answer(c.execute()) }()
	}
}

type driver struct {
	locks atomic.Pointer[client.Client]
	calls sync.Map // of *call, by ID
}

// call is one command.
type call struct {
	*driver
	id, verb string
	fields   url.Values
	ctx      context.Context
	cancel   context.CancelFunc
	leaves   sync.Map // see leaveOf
	held     atomic.Pointer[held]
	// results are the fields of the answer.
	results []string
}

func (d *driver) register(line string) *call {
	c := &call{driver: d}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.id, line, _ = strings.Cut(line, " ")
	c.verb, line, _ = strings.Cut(line, " ")
	c.fields = must(url.ParseQuery(strings.ReplaceAll(line, " ", "&")))
	d.calls.Store(c.id, c)
	return c
}

// other returns the earlier call that a field names.
func (c *call) other(field string) *call {
	other, ok := c.calls.Load(c.fields.Get(field))
	if !ok {
		panic("unknown ID " + c.fields.Get(field))
	}
	return other.(*call)
}

// leaveOf returns the channel that receives the result of the work on a key of a spread. The key is empty
// for the body of a run and for a leader.
func (c *call) leaveOf(key string) chan error {
	leave, _ := c.leaves.LoadOrStore(key, make(chan error, 1))
	return leave.(chan error)
}

func (c *call) result(name string, value any) { c.results = append(c.results, field(name, value)) }

func field(name string, value any) string {
	return name + "=" + strings.ReplaceAll(url.PathEscape(fmt.Sprint(value)), "+", "%2B")
}

func (c *call) print(outcome string) {
	fmt.Println(strings.Join(append([]string{c.id, outcome}, c.results...), " "))
	c.results = nil
}

var (
	errBody   = errors.New("the body failed")
	errDriver = errors.New("driver")
)

// outcomes is in the order of precedence.
var outcomes = []struct {
	err  error
	name string
}{
	{nil, "ok"},
	{errBody, "failed"},
	{client.CodeBadKey, "invalid"}, // The suite's nodes accept every key that the client sends.
	{client.ErrLost, "lost"},
	{client.ErrReleased, "released"},
	{client.ErrClosed, "closed"},
	{context.Canceled, "cancelled"},
	{client.ErrTimeout, "timeout"},
	{client.ErrNotHeld, "not-held"},
	{client.ErrRefused, "refused"},
	{client.ErrUnavailable, "unavailable"},
	{client.ErrLeaseTooShort, "lease-too-short"},
	{errDriver, "error"},
}

func (c *call) answer(err error) {
	if e, ok := errors.AsType[*client.HeldError](err); ok {
		c.result("holder", e.Holder.Name)
		c.result("note", e.Holder.Note)
	}
	if e, ok := errors.AsType[*client.NotHeldError](err); ok {
		c.result("code", string(e.Code))
	}
	if e, ok := errors.AsType[*client.RefusedError](err); ok {
		c.result("code", string(e.Code))
	}
	if err != nil {
		c.result("message", err)
	}
	for _, outcome := range outcomes {
		if errors.Is(err, outcome.err) {
			c.print(outcome.name)
			return
		}
	}
	c.print("invalid") // Only the errors for bad arguments match no sentinel.
}

// must is for calls that only a faulty scenario can make fail.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
