package eventloop

import "time"

// interval is the length of a sample. The kernel needs about as long to give a new loop its own core.
const interval = 150 * time.Millisecond

// sample describes the load during one interval.
type sample struct {
	at           time.Time
	cores, loops int
	// busy is the time that all loops spent in rounds, and cpu is the processor time of the process.
	// Both are in cores.
	busy, cpu float64
	// rate is the bytes received per second.
	rate float64
}

// load returns the number of cores that the loops have used.
func (s sample) load() float64 { return min(s.busy, s.cpu) }

func (s sample) saturated() bool { return s.load() > fullLoad*float64(s.loops) }

// starved reports whether the loops had to wait for a core or a mutex.
func (s sample) starved() bool { return s.cpu < fullLoad*s.busy }

const (
	// fullLoad is the share of a core at which a loop has no time left. The rest goes to epoll.
	fullLoad = 0.85
	// easyLoad is the share of a core up to which loops are merged.
	easyLoad = 0.6
	// minGain is the part of their capacity that added loops must turn into throughput.
	minGain = 0.1
	// A failed trial is repeated after a pause, which doubles within these bounds.
	minTrialPause, maxTrialPause = time.Second, 16 * time.Second
)

// governor chooses the number of loops. It uses as few as carry the load, because one loop has the
// tables in its cache, and serves more sockets with each system call and each write of the journal. A
// fixed loop for each core would make handovers a fifth slower.
//
// Added loops are on trial. They give nothing if the clients need the other cores, or if all want
// the same key.
type governor struct {
	// before is the sample that began the trial, or zero.
	before sample
	// settled reports whether the trial's first interval is over, in which the sockets move.
	settled bool

	pause     time.Duration
	nextTrial time.Time
}

// next returns the number of loops for the next interval.
func (g *governor) next(s sample) int {
	needed := int(s.load()/easyLoad) + 1
	switch {
	case s.loops > s.cores:
		g.before = sample{}
		return s.cores
	case g.before.loops > 0:
		return g.judge(s)
	case s.saturated() && s.loops < s.cores && !s.at.Before(g.nextTrial):
		g.before, g.settled = s, false
		return min(s.loops+(s.loops+1)/2, s.cores)
	default:
		return min(needed, s.loops)
	}
}

// judge continues or ends a trial. The added loops stay if they raise the throughput, or if they
// have ended the overload at no cost.
func (g *governor) judge(s sample) int {
	if !g.settled {
		g.settled = true
		return s.loops
	}
	before := g.before
	g.before = sample{}
	gain := s.rate/before.rate - 1
	added := float64(s.loops-before.loops) / float64(before.loops)
	relieved := gain >= 0 && !s.saturated() && !s.starved()
	if gain >= minGain*added || relieved {
		g.pause = 0
		return s.loops
	}
	g.pause = min(max(2*g.pause, minTrialPause), maxTrialPause)
	g.nextTrial = s.at.Add(g.pause)
	return before.loops
}
