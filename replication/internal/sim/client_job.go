package sim

import (
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// scheduleJob starts the client's next job after a random think time.
func (c *client) scheduleJob() {
	if c.exited || c.w.windingDown {
		return
	}
	c.newTimer(c.w.between(0, c.w.plan.thinkTime), func() {
		if c.exited || c.w.windingDown {
			return
		}
		c.startJob()
		if c.tagged && c.jobs < 2 && c.w.chance(0.2) {
			c.startJob()
		}
	})
}

// startJob acquires a random key and, if it is granted, uses the lock.
func (c *client) startJob() {
	w := c.w
	c.jobs++
	k := &call{op: wire.OpAcquire, key: w.rand.IntN(w.plan.keys), lease: w.between(w.plan.shortLease, w.plan.longLease)}
	k.limit = w.pickLimit(k.key)
	switch roll := w.rand.Float64(); {
	case roll < 0.15:
		k.deadline = 0
	case roll < 0.7:
		k.deadline = c.mono() + w.between(50*time.Millisecond, w.plan.longWait)
	default:
		k.forever = true
	}
	c.start(k).onDone(func(k *call, o outcome, r *wire.Reply) {
		if o == outcomeDone {
			c.hold(c.granted(k, r))
			return
		}
		c.endJob()
	})
	c.maybeDisrupt(k)
	c.maybeQuery()
}

func (c *client) endJob() {
	c.jobs--
	if c.jobs == 0 {
		c.scheduleJob()
	}
}

// maybeDisrupt may schedule a disruption of a pending acquire, such as a cancel or a disconnect.
func (c *client) maybeDisrupt(k *call) {
	w := c.w
	roll := w.rand.Float64()
	if roll > w.plan.disruption {
		return
	}
	d := w.between(0, 600*time.Millisecond)
	c.newTimer(d, func() {
		if k.finished || c.exited {
			return
		}
		switch pick := w.rand.IntN(7); {
		case pick <= 1:
			c.cancel(k)
		case pick == 2:
			if s := c.sock; s != nil {
				s.reset()
			}
		case pick == 3:
			c.giveUp(w.chance(0.5))
		case pick == 4:
			c.resendOnExtra()
		case pick == 5 && w.plan.clientPauses:
			c.pauseFor(w.between(10*time.Millisecond, 2*w.plan.longLease))
		case pick == 6:
			c.exit(w.chance(0.5))
		}
	})
}

// cancel withdraws an acquire. An unnamed client can only close its connection.
func (c *client) cancel(k *call) {
	if !c.named() {
		c.giveUp(false)
		return
	}
	c.start(&call{op: wire.OpCancel, key: k.key, target: k.tag})
	k.finish(outcomeCancelled, nil)
}

// resendOnExtra resends the pending acquires on a second connection to the same node.
func (c *client) resendOnExtra() {
	s := c.sock
	if !c.named() || s == nil || !s.usable || c.extra != nil {
		return
	}
	c.lastConnNumber++
	extra := c.w.dialNode(c, s.host)
	extra.number = c.lastConnNumber
	c.extra = extra
	c.newTimer(c.w.between(100*time.Millisecond, time.Second), func() {
		if c.extra == extra {
			extra.closeClientEnd(false)
			c.dropExtra()
		}
	})
}

func (c *client) pauseFor(d time.Duration) {
	if c.paused {
		return
	}
	c.w.tracef("%s is paused for %s", c.name, d)
	c.pause(false)
	c.w.after(d, func() {
		if !c.exited {
			c.resume()
		}
	})
}

// hold uses a lock in a randomly chosen way and then ends the job.
func (c *client) hold(l *lock) {
	w := c.w
	if !l.believedHeld() || l.until-c.mono() < l.lease/4 {
		// The grant arrived late, so renew to find out whether it is still valid.
		l.renew(func(kept bool) {
			if kept {
				l.release(c.endJob)
			} else {
				c.endJob()
			}
		})
		return
	}
	switch roll := w.rand.Float64(); {
	case roll < 0.45:
		c.newTimer(w.between(0, l.lease/2), func() {
			l.use(func() { l.release(c.endJob) })
		})
	case roll < 0.75:
		l.renewalsLeft = 1 + w.rand.IntN(8)
		c.holdAndRenew(l)
	case roll < 0.79 && !w.windingDown:
		l.expire(c.endJob)
	case roll < 0.88:
		l.releaseAtExpiry(c.endJob)
	case roll < 0.93 && w.plan.clientPauses:
		c.useAfterPause(l)
	case roll < 0.95 && w.plan.disruption > 0:
		c.exit(w.chance(0.5))
	default:
		l.release(func() {
			// The protocol allows a duplicate release.
			c.start(&call{op: wire.OpRelease, key: l.key, token: l.token})
			c.endJob()
		})
	}
}

// holdAndRenew renews the lock several times and uses the resource after each renewal.
func (c *client) holdAndRenew(l *lock) {
	c.newTimer(l.lease/3, func() {
		if l.lost || l.released {
			c.endJob()
			return
		}
		if l.renewalsLeft--; l.renewalsLeft < 0 || c.w.windingDown {
			l.release(c.endJob)
			return
		}
		l.renew(func(kept bool) {
			if !kept {
				c.endJob()
				return
			}
			l.use(func() { c.holdAndRenew(l) })
		})
	})
}

// useAfterPause reads the resource, pauses until the lease has expired, and then uses the
// stale token.
func (c *client) useAfterPause(l *lock) {
	r := &c.w.resources[l.key]
	if !r.admit(l.token, l.limit) {
		c.w.holderFenced(l)
		l.release(c.endJob)
		return
	}
	read := r.version
	c.pauseFor(l.lease + c.w.between(0, l.lease))
	c.newTimer(time.Millisecond, func() {
		l.finishUse(read)
		l.release(c.endJob)
	})
}
