package eventloop

import (
	"testing"
	"time"
)

// machine models a process under load. Rates are in units of what one loop can do alone.
type machine struct {
	cores int
	// offered is the rate that the clients want, and capacity the most that a number of loops gives.
	offered  float64
	capacity func(loops int) float64

	governor governor
	loops    int
	now      time.Time
}

// run returns how many intervals had each number of loops.
func (m *machine) run(d time.Duration) map[int]int {
	seen := make(map[int]int)
	for end := m.now.Add(d); m.now.Before(end); m.now = m.now.Add(interval) {
		m.loops = max(m.loops, 1)
		seen[m.loops]++
		most := m.capacity(m.loops)
		rate := min(m.offered, most)
		busy := 0.95 * float64(m.loops) * rate / most
		m.loops = m.governor.next(sample{at: m.now, cores: m.cores, loops: m.loops, busy: busy, cpu: min(busy, most), rate: rate})
	}
	return seen
}

func linear(loops int) float64 { return float64(loops) }

func TestLoopsFollowTheLoad(t *testing.T) {
	t.Parallel()
	m := machine{cores: 64, capacity: linear}
	for _, step := range []struct {
		offered     float64
		least, most int
	}{{0, 1, 1}, {0.8, 1, 1}, {1.1, 2, 2}, {0.8, 2, 2}, {10, 12, 18}, {100, 64, 64}, {10, 12, 18}, {0.5, 1, 1}} {
		m.offered = step.offered
		m.run(5 * time.Second)
		if seen := m.run(10 * time.Second); len(seen) != 1 || m.loops < step.least || m.loops > step.most {
			t.Errorf("at a load of %v cores: got intervals by loops %v, want one number from %d to %d", step.offered, seen, step.least, step.most)
		}
	}
}

func TestLoopsThatGainNothingAreRarelyTried(t *testing.T) {
	t.Parallel()
	m := machine{cores: 16, offered: 100, capacity: func(loops int) float64 { return min(float64(loops), 3) }}
	m.run(time.Minute)
	if seen := m.run(time.Minute); seen[3] < 97*int(time.Minute/interval)/100 {
		t.Errorf("got intervals by loops %v, want 3 loops in 97%% of them", seen)
	}
	m.capacity = linear
	if m.run(maxTrialPause + 3*time.Second); m.loops != 16 {
		t.Errorf("got %d loops after the other cores became free, want 16", m.loops)
	}
}

func TestLoopsFollowALoweredNumberOfCores(t *testing.T) {
	t.Parallel()
	for before := time.Duration(0); before < 2*time.Second; before += interval {
		m := machine{cores: 16, offered: 100, capacity: linear}
		m.run(before)
		m.cores = 2
		if m.run(interval); m.loops > 2 {
			t.Errorf("after %v: got %d loops on 2 cores", before, m.loops)
		}
	}
}
