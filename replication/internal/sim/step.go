package sim

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"time"
)

// A step usually runs to its end at one instant. One that may have to wait for a disk runs as a coroutine,
// so that it can stop in the middle, with its mutexes held, while the rest of the node goes on.

// coroutine is a step that can block.
type coroutine struct {
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	// scheduled reports whether the timeline has its next attempt to go on.
	scheduled bool
	// stuck reports whether its last attempt to go on has got nowhere. since is when its wait began.
	stuck bool
	since time.Duration
	stepContext
}

// stepContext tells the checks what the running step is doing.
type stepContext struct {
	// reading is the client connection whose input the node is processing, or nil.
	reading *socket
	// inHousekeeping is set while the node runs its periodic housekeeping.
	inHousekeeping bool
}

// call runs f, which calls into the node, as one step. It then checks the node's new state. If the step
// blocks, call returns before f does.
func (p *process) call(f func()) {
	if p.dead {
		return
	}

	w := p.host.w
	w.steps++
	if p.running == nil && p.mayBlock() {
		p.advance(newCoroutine(f))
	} else {
		f()
	}
	w.afterStep(p)
}

// task returns a task that runs f as a step of the node.
func (p *process) task(f func()) task { return task{run: func() { p.call(f) }} }

// mayBlock reports whether the next step needs a coroutine.
func (p *process) mayBlock() bool { return p.host.disk.hangs || p.host.disk.syncTime > 0 || p.isBusy() }

// isBusy reports whether the next step may have to wait for another one. With non-blocking sockets, a
// connection can wait for the goroutine that writes the journal even if the disk is healthy.
func (p *process) isBusy() bool {
	return len(p.blocked) > 0 || (p.host.w.net.socketRoom > 0 && p.goroutines > p.diskJobs)
}

// errAbandoned unwinds a step of a dead process.
var errAbandoned = errors.New("the process has ended")

func newCoroutine(f func()) *coroutine {
	c := new(coroutine)
	c.resume, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != errAbandoned {
				panic(r)
			}
		}()
		c.yield = yield
		f()
	})
	return c
}

// advance runs a coroutine until it ends or blocks.
func (p *process) advance(c *coroutine) {
	p.blocked = slices.DeleteFunc(p.blocked, func(other *coroutine) bool { return other == c })
	outer, outerContext := p.running, p.stepContext

	p.running, p.stepContext = c, c.stepContext
	_, blocks := c.resume()
	c.stepContext = p.stepContext
	p.running, p.stepContext = outer, outerContext

	if blocks {
		p.blocked = append(p.blocked, c)
	}
	switch waitsLong := p.host.w.plan.class == lasting; {
	case waitsLong && !c.stuck:
		p.retryInOrder()
	case !waitsLong && blocks:
		p.wakeBlocked()
	}
}

// sleep blocks the running step for d.
func (p *process) sleep(d time.Duration) {
	w := p.host.w
	end := w.now + d
	w.after(d, p.retryInOrder)

	p.sleeping++
	p.await(func() bool { return w.now >= end || p.dead })
	p.sleeping--
}

// letOthersPass blocks the running step until the blocked ones have tried to go on.
func (p *process) letOthersPass() {
	attempts := 0
	p.await(func() bool {
		attempts++
		return attempts > 1 || p.dead
	})
}

// retryInOrder lets each blocked step try once to go on. It replaces wakeBlocked where steps wait for seconds,
// because polling would take too long. The oldest step goes first, as at a mutex of Go after such a wait.
func (p *process) retryInOrder() {
	if p.retryDue || len(p.blocked) == 0 {
		return
	}

	p.retryDue = true
	p.host.soon(func() {
		p.retryDue = false
		slices.SortStableFunc(p.blocked, func(a, b *coroutine) int { return cmp.Compare(a.since, b.since) })
		for _, c := range slices.Clone(p.blocked) {
			if p.dead {
				return
			}
			c.stuck = true
			p.advance(c)
			if !c.stuck {
				p.host.w.steps++
				p.host.w.afterStep(p)
			}
		}
	})
}

// await blocks the running step until ready returns true.
func (p *process) await(ready func() bool) {
	since := p.host.w.now
	for !ready() {
		if p.running == nil {
			panic(p.host.name + " blocks although nothing can hold it up")
		}
		p.running.since = since
		if !p.running.yield(struct{}{}) {
			panic(errAbandoned)
		}
	}
	if p.running != nil {
		p.running.stuck = false
	}
}

// wakeBlocked lets the blocked steps try again, in random order, unless the disk still hangs.
func (p *process) wakeBlocked() {
	for _, c := range p.blocked {
		if c.scheduled || p.dead || p.host.disk.hangs {
			continue
		}

		c.scheduled = true
		p.host.soon(func() {
			c.scheduled = false
			if !p.dead {
				p.host.w.steps++
				p.advance(c)
				p.host.w.afterStep(p)
			}
		})
	}
}

// abandonBlocked ends the blocked steps of a dead process. They run on while every disk access fails, so
// that they release their mutexes and change nothing. Those that wait for a goroutine are unwound.
func (p *process) abandonBlocked() {
	if len(p.blocked) == 0 {
		return
	}

	p.muted = true
	p.host.disk.failAll()
	defer p.host.disk.applyFaults()

	for before := 0; before != len(p.blocked); {
		before = len(p.blocked)
		for _, c := range slices.Clone(p.blocked) {
			p.advance(c)
		}
	}
	for _, c := range p.blocked {
		c.stop()
	}
	p.blocked = nil
}
