package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

const (
	// Each turn uses soakConns × soakSlots × soakRounds new keys.
	soakConns, soakSlots, soakRounds = 8, 64, 200
	// soakTurn is the interval between turns, if the server keeps up.
	soakTurn = time.Second
	// soakSamples is the number of times that the server's usage is sampled.
	soakSamples = 40
)

// BenchmarkSoak looks for slow growth in a long-running server. Ten thousand waiters stay queued.
// Every second, new connections acquire and release a hundred thousand new keys, and a holder and a
// waiter disconnect. Usage is sampled after garbage collections. The metrics …/hour are slopes, and
// should be near zero.
func BenchmarkSoak(b *testing.B) {
	f := figures{}
	for b.Loop() {
		server := startWarm(b)
		waiting := dialLineConns(b, server.addr, waiterConns)
		queueWaiters(b, dialLineConns(b, server.addr, 1)[0], waiting)
		trends := map[string]*trend{"heap-B": {}, "rss-B": {}, "goroutines": {}, "descriptors": {}}
		start := time.Now()
		pinged, sampled := start, start.Add(-*soak)
		for turn := 0; time.Since(start) < *soak; turn++ {
			if time.Since(pinged) >= pingInterval {
				pinged = time.Now()
				for _, conn := range waiting {
					pingOne(b, conn)
				}
			}
			f.add("pairs/turn", float64(useKeys(b, server, turn)))
			abandonLock(b, server, turn)
			if time.Since(sampled) >= *soak/soakSamples {
				sampled = time.Now()
				u := server.collect(b)
				at := sampled.Sub(start)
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

// useKeys acquires and releases new keys over new connections, and returns their number.
func useKeys(b *testing.B, server *process, turn int) int64 {
	b.Helper()
	g := &generator{b: b, target: server}
	defer g.close()
	for i := range soakConns {
		conn, err := dialLoad(server, load.ConnConfig{Number: i, Slots: soakSlots, Prefix: fmt.Sprintf("soak/%06d/", turn), Lease: lease})
		check(b, err)
		g.conns = append(g.conns, conn)
	}
	return g.run(memoryTimeout, func(i int) load.Script { return newChurn(g.conns[i], soakRounds) }).units
}

// abandonLock connects a holder and a waiter, and disconnects both.
func abandonLock(b *testing.B, server *process, turn int) {
	b.Helper()
	key := fmt.Sprintf("left/%06d", turn)
	for _, request := range []struct{ line, want string }{{"A 2 0 " + key, "A "}, {"A 2 0 " + key + "\nP", "P"}} {
		conn, err := dialLineConn(server.addr)
		check(b, err)
		defer conn.Close()
		check(b, conn.expect(request.line, request.want))
	}
}

// trend is a time series.
type trend struct{ hours, values []float64 }

func (t *trend) add(at time.Duration, value float64) {
	t.hours, t.values = append(t.hours, at.Hours()), append(t.values, value)
}

// slope returns the least-squares slope per hour. It skips the first fifth of the samples, in which
// the server warms up.
func (t *trend) slope() float64 {
	hours, values := t.hours[len(t.hours)/5:], t.values[len(t.values)/5:]
	var x, y, xx, xy float64
	for i := range hours {
		x, y = x+hours[i], y+values[i]
		xx, xy = xx+hours[i]*hours[i], xy+hours[i]*values[i]
	}
	n := float64(len(hours))
	if variance := n*xx - x*x; variance > 0 {
		return (n*xy - x*y) / variance
	}
	return 0
}

func TestSlopeIgnoresWarmUp(t *testing.T) {
	t.Parallel()
	var line trend
	for i := range 10 {
		line.add(time.Duration(i)*time.Minute, 5+float64(i)*2)
	}
	line.values[0] = 1e9 // The warm-up is ignored.
	if got := line.slope(); got < 119.999 || got > 120.001 {
		t.Errorf("got a slope of %v, want 120", got)
	}
}
