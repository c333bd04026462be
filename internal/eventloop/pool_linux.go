package eventloop

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// pool has the loops of the process, and their watchdog.
type pool struct {
	startMu sync.Mutex
	// first is where every socket begins.
	first atomic.Pointer[loop]
	// inUse is the number of loops that get sockets. crowded reports whether they take all cores.
	inUse   atomic.Int64
	crowded atomic.Bool
	// idle reports whether the watchdog sleeps on wakeup because no loop has work.
	idle   atomic.Bool
	wakeup chan struct{}

	// The rest belongs to the watchdog.
	loops    []*loop
	governor governor
	// sampledAt and sampledCPU are the clocks at the start of the current interval.
	sampledAt  time.Time
	sampledCPU time.Duration
}

var loops pool

// Loops returns the number of event loops in use.
func Loops() int { return int(loops.inUse.Load()) }

// start returns the first loop, or nil if there is none. There is none on a single core, because a
// loop that blocks in epoll keeps its core from other goroutines until the runtime notices.
func (p *pool) start() *loop {
	p.startMu.Lock()
	defer p.startMu.Unlock()
	if p.first.Load() == nil && runtime.GOMAXPROCS(0) > 1 {
		p.wakeup = make(chan struct{}, 1)
		if p.use(1) == 1 { // Otherwise the next socket tries again.
			p.first.Store(p.loops[0])
			go p.watchdog()
		}
	}
	return p.first.Load()
}

// use puts n loops to use, or fewer if descriptors run out. It returns their number.
func (p *pool) use(n int) int {
	for len(p.loops) < n {
		l, err := startLoop(p, len(p.loops))
		if err != nil {
			n = len(p.loops)
			break
		}
		p.loops = append(p.loops, l)
	}
	p.inUse.Store(int64(n))
	p.crowded.Store(n >= runtime.GOMAXPROCS(0))
	return n
}

func (p *pool) wake() {
	if p.idle.Load() && p.idle.CompareAndSwap(true, false) {
		p.wakeup <- struct{}{}
	}
}

// slowCall is roughly how long a callback may run before the watchdog replaces the runner.
const slowCall = 10 * time.Millisecond

// watchdog looks after the loops while they have work, and sleeps otherwise.
func (p *pool) watchdog() {
	p.sampledAt, p.sampledCPU = time.Now(), processCPU()
	for {
		time.Sleep(slowCall)
		if time.Since(p.sampledAt) >= interval {
			p.balance()
		}
		if p.replaceSlowRunners() || p.inUse.Load() > 1 {
			continue
		}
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

// balance ends an interval. It sets the number of loops, and spreads the active sockets over them.
func (p *pool) balance() {
	now, cpu := time.Now(), processCPU()
	length := now.Sub(p.sampledAt).Seconds()
	s := sample{at: now, cores: runtime.GOMAXPROCS(0), loops: int(p.inUse.Load()), cpu: (cpu - p.sampledCPU).Seconds() / length}
	p.sampledAt, p.sampledCPU = now, cpu
	var sockets []*fdConn
	var demands []demand
	for _, l := range p.loops {
		s.busy += time.Duration(l.busy.Swap(0)).Seconds() / length
		for _, socket := range l.takeActive() {
			received := socket.received.Swap(0)
			s.rate += float64(received) / length
			sockets = append(sockets, socket)
			demands = append(demands, demand{
				loop: socket.loop.Load().index, fixed: socket.priority.Load(), team: socket.team.Load(),
				work: received + turnWork*socket.turns.Swap(0),
			})
		}
	}
	place(demands, p.use(p.governor.next(s)))
	for i, socket := range sockets {
		socket.moveTo(p.loops[demands[i].loop])
	}
}

// turnWork is the number of bytes whose processing costs about as much as the system calls of a turn.
const turnWork = 512

func processCPU() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t) // It cannot fail for this clock.
	return time.Duration(t.Nano())
}
