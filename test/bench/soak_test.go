package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
)

const (
	// soakLanes × soakSlots × soakRounds keys are used in a turn.
	soakLanes, soakSlots, soakRounds = 8, 64, 200
	// soakTurn is how often a turn begins, if the last one is over.
	soakTurn = time.Second
	// soakSamples is how often the server is looked at.
	soakSamples = 40
)

// BenchmarkSoak measures what grows in a server that goes on for long.
func BenchmarkSoak(b *testing.B) {
	f := figures{}
	for b.Loop() {
		server := startWarm(b)
		parked := dialTalkers(b, server.addr, parkedConnections)
		park(b, dialTalkers(b, server.addr, 1)[0], parked)
		trends := map[string]*trend{"heap-B": {}, "rss-B": {}, "goroutines": {}, "descriptors": {}}
		start := time.Now()
		pinged, looked := start, start.Add(-*soak)
		for turn := 0; time.Since(start) < *soak; turn++ {
			if time.Since(pinged) >= pingInterval {
				pinged = time.Now()
				for _, t := range parked {
					pingOne(b, t)
				}
			}
			f.add("pairs/turn", float64(useKeys(b, server, turn)))
			leave(b, server, turn)
			if time.Since(looked) >= *soak/soakSamples {
				looked = time.Now()
				u := server.collect(b)
				at := looked.Sub(start)
				trends["heap-B"].add(at, float64(u.heap))
				trends["rss-B"].add(at, float64(u.rss))
				trends["goroutines"].add(at, float64(u.goroutines))
				trends["descriptors"].add(at, float64(u.descriptors))
			}
			time.Sleep(time.Until(start.Add(time.Duration(turn+1) * soakTurn)))
		}
		for unit, t := range trends {
			f.add(unit, median(t.values))
			f.add(unit+"/hour", t.slope())
		}
	}
	f.report(b)
}

// useKeys acquires and releases keys that nobody has used, over connections of their own,
// and returns how many.
func useKeys(b *testing.B, server *process, turn int) int64 {
	b.Helper()
	l := &lanes{target: server}
	defer l.close()
	for i := range soakLanes {
		lane, err := dialLane(server, load.LaneConfig{Number: i, Slots: soakSlots, Prefix: fmt.Sprintf("soak/%06d/", turn), Lease: lease})
		if err != nil {
			b.Fatal(err)
		}
		l.all = append(l.all, lane)
	}
	s, err := l.run(memoryTimeout, func(lane int) load.Plan { return newChurn(l.all[lane], soakRounds) })
	if err != nil {
		b.Fatal(err)
	}
	return s.units
}

// leave has one client hang up with a lock, and one that waits for it.
func leave(b *testing.B, server *process, turn int) {
	b.Helper()
	key := fmt.Sprintf("left/%06d", turn)
	for _, says := range []struct{ line, want string }{{"A 2 0 " + key, "A "}, {"A 2 0 " + key + "\nP", "P"}} {
		t, err := dialTalker(server.addr)
		if err != nil {
			b.Fatal(err)
		}
		defer t.Close()
		if err := t.expect(says.line, says.want); err != nil {
			b.Fatal(err)
		}
	}
}

// trend is how a figure goes with time.
type trend struct{ hours, values []float64 }

func (t *trend) add(at time.Duration, value float64) {
	t.hours, t.values = append(t.hours, at.Hours()), append(t.values, value)
}

// slope returns that of the line that fits best, the least squares one, an hour. What comes
// in the first fifth does not count: a server takes what it needs then.
func (t *trend) slope() float64 {
	hours, values := t.hours[len(t.hours)/5:], t.values[len(t.values)/5:]
	var x, y, xx, xy float64
	for i := range hours {
		x, y = x+hours[i], y+values[i]
		xx, xy = xx+hours[i]*hours[i], xy+hours[i]*values[i]
	}
	n := float64(len(hours))
	if across := n*xx - x*x; across > 0 {
		return (n*xy - x*y) / across
	}
	return 0
}

func TestASlopeIsThatOfTheLine(t *testing.T) {
	t.Parallel()
	var line trend
	for i := range 10 {
		line.add(time.Duration(i)*time.Minute, 5+float64(i)*2)
	}
	line.values[0] = 1e9 // the start does not count
	if got := line.slope(); got < 119.999 || got > 120.001 {
		t.Errorf("2 more every minute are %v an hour, want 120", got)
	}
}
