package eventloop

import (
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// pool has the loops of the process, and their watchdog.
type pool struct {
	// mu guards dealt, and changes of loops and inUse. After the start only the watchdog changes those
	// two, so it reads them without mu.
	mu sync.Mutex
	// loops never shrinks. Only the first inUse of them get sockets.
	loops []*loop
	inUse atomic.Int64
	// dealt is the index of the loop that got the last socket.
	dealt int

	// idle reports whether the watchdog sleeps on wakeup because no loop has work.
	idle   atomic.Bool
	wakeup chan struct{}
}

var loops pool

// Loops returns the number of event loops in use.
func Loops() int { return int(loops.inUse.Load()) }

// start returns the first loop, or nil if there is none.
func (p *pool) start() *loop {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.loops) > 0 {
		return p.loops[0]
	}

	p.wakeup = make(chan struct{}, 1)
	p.use(min(1, maxLoops()))
	if len(p.loops) == 0 {
		return nil // The next socket tries again.
	}
	go p.watchdog()
	return p.loops[0]
}

// maxLoops leaves one core to the other goroutines, because a loop that blocks in epoll keeps its core
// from them until the runtime notices.
func maxLoops() int { return runtime.GOMAXPROCS(0) - 1 }

// use puts n loops to use, or fewer if descriptors run out. The caller holds mu.
func (p *pool) use(n int) {
	for len(p.loops) < n {
		l, err := startLoop(p)
		if err != nil {
			break
		}
		p.loops = append(p.loops, l)
	}
	p.inUse.Store(int64(min(n, len(p.loops))))
}

// deal moves a socket to the next loop in turn, if the number of loops has changed since it got its own.
func (p *pool) deal(s *fdConn) {
	n := p.inUse.Load()
	if s.dealtAmong.Load() == n {
		return
	}
	s.dealtAmong.Store(n)

	p.mu.Lock()
	p.dealt = (p.dealt + 1) % int(n)
	next := p.loops[p.dealt]
	p.mu.Unlock()
	s.moveTo(next)
}

const (
	// resizeInterval is how often the pool sets the number of loops. The kernel needs about as long to
	// give a new loop its own core.
	resizeInterval = 150 * time.Millisecond
	// The pool adds loops when they are busy for more than fullLoad of their time. It removes loops as
	// long as the rest stay below easyLoad. The gap keeps noise from moving sockets.
	fullLoad, easyLoad = 0.8, 0.6
)

// resize sets the number of loops by their work in the elapsed time.
func (p *pool) resize(elapsed time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	var busy time.Duration
	for _, l := range p.loops {
		busy += time.Duration(l.busy.Swap(0))
	}
	p.use(loopsFor(busy.Seconds()/elapsed.Seconds(), int(p.inUse.Load()), maxLoops()))
}

// loopsFor returns the number of loops for a load, which is in cores. It is as few as carry the load,
// because a loop with more sockets sleeps less often, and serves more of them with each write of the
// journal.
func loopsFor(load float64, inUse, limit int) int {
	n := int(math.Ceil(load / easyLoad))
	if load <= fullLoad*float64(inUse) {
		n = min(n, inUse)
	}
	return max(1, min(n, limit))
}
