package eventloop

import "time"

// slowCall is roughly how long a callback may run before the watchdog replaces the runner.
const slowCall = 10 * time.Millisecond

// watchdog looks after the loops while they have work, and sleeps otherwise.
func (p *pool) watchdog() {
	resized := time.Now()
	for {
		time.Sleep(slowCall)
		if elapsed := time.Since(resized); elapsed >= resizeInterval {
			p.resize(elapsed)
			resized = resized.Add(elapsed)
		}
		if p.replaceSlowRunners() || p.inUse.Load() > 1 {
			continue
		}

		// Look once more after setting idle, because a callback may have begun just before.
		p.idle.Store(true)
		if !p.replaceSlowRunners() || !p.idle.CompareAndSwap(true, false) {
			<-p.wakeup
		}
	}
}

// replaceSlowRunners replaces each runner that has been in one callback since the last call, for
// example because it waits for a mutex or a blocked log. The runtime does the same for slow system
// calls. It reports whether any loop has worked since then.
func (p *pool) replaceSlowRunners() (worked bool) {
	for _, l := range p.loops {
		r := l.runner.Load()
		calls := r.calls.Load()
		worked = worked || calls != r.seenCalls || calls%2 == 1
		if calls == r.seenCalls && calls%2 == 1 {
			l.replaceRunner()
		}
		r.seenCalls = calls
	}
	return worked
}

// wake ends the sleep of an idle watchdog.
func (p *pool) wake() {
	if p.idle.Load() && p.idle.CompareAndSwap(true, false) {
		p.wakeup <- struct{}{}
	}
}
