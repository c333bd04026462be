package main

// These sections check the server's behaviour. The manual states none of their figures.

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// soak looks for slow growth. In each step, new connections use 100,000 new keys, and a holder and a
// waiter disconnect. After the first rows, the figures should stay level.
func (s *suite) soak() {
	v, err := s.start(lockServer("caddylock"))
	t := s.table("Soak", "after", "bytes of RSS", "descriptors")
	const rows = 10
	began := time.Now()
	for step, row := 0, 1; err == nil && row <= rows && s.ctx.Err() == nil; step++ {
		err = soakStep(v, step, s.locks/10)
		v.disconnect()
		if elapsed := time.Since(began); err == nil && elapsed >= s.soakTime/rows*time.Duration(row) {
			var rss float64
			rss, err = v.active().residentBytes()
			open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", v.active().Pid()))
			t.add(elapsed.Round(100*time.Millisecond).String(), short(rss), fmt.Sprint(len(open)))
			row++
		}
	}
	if err != nil {
		s.fail("caddylock", "soak", err)
	}
}

func soakStep(v *service, step, keys int) error {
	abandoned := fmt.Sprintf("A 2 0 left/%d\n", step)
	for _, exchange := range [][2]string{{abandoned, "A "}, {abandoned + "P\n", "P"}} {
		c, err := v.dial(v.addrs[0])
		if err != nil {
			return err
		}
		if err := c.ask(exchange[0], exchange[1]); err != nil {
			return err
		}
	}
	l, err := v.connect(v, false)
	const batch = 50
	pairs := pairsOf(l, keysOf(fmt.Sprint("soak", step), 0, 0, keys/batch*batch), batch, nil)
	var unused load.Histogram
	for i := 0; err == nil && i < keys/batch; i++ {
		_, err = pairs(&unused)
	}
	return err
}

// A nuisance is a misbehaving client. It sends first on each new connection, and then again, on one of
// its connections after the other. It never reads, and replaces a connection that fails.
type nuisance struct {
	name, first, again string
	conns              int
	// hangsUp makes it close the connection after each write.
	hangsUp bool
}

var nuisances = []nuisance{
	{name: "unread replies", again: strings.Repeat("Q "+strings.Repeat("k", 1000)+"\n", 16), conns: 1},
	{name: "unfinished lines", first: "A 30 0 half-a-l", again: "x", conns: 200},
	{name: "endless lines", again: strings.Repeat("x", 16<<10), conns: 1},
	{name: "new connections", again: "P\n", conns: 1, hangsUp: true},
	{name: "a flood of waiters", again: strings.Repeat(acquireHead+"flood\n", 100), conns: 1},
}

// neighbours shows how misbehaving clients change the latency of a normal one.
func (s *suite) neighbours() {
	rows := []*row{{setup: lockServer("no neighbour")}}
	for _, n := range nuisances {
		rows = append(rows, &row{setup: lockServer(n.name), generator: n.beside})
	}
	loads := connections(1)
	s.compareOnAnyCores(loads, rows...)
	addLatencies(s.table("Misbehaving neighbours", header(latencyHeader, loads)...), loads, rows...)
}

// beside is the ordinary generator, with the nuisance active during its turns.
func (n nuisance) beside(s *suite, v *service, w load.Workload) (turn, error) {
	normal, err := ordinary(s, v, w)
	conns, steps := make([]*conn, n.conns), 0
	return func(latency *load.Histogram) (result sample, err error) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			result, err = normal(latency)
		}()
		// At full speed, this would only measure how the clients share the cores.
		ticks := time.NewTicker(time.Millisecond)
		defer ticks.Stop()
		for {
			select {
			case <-done:
				return result, err
			case <-ticks.C:
				steps++
				conns[steps%n.conns] = n.step(v, conns[steps%n.conns])
			}
		}
	}, err
}

// step writes once, on a new connection if c is nil. It returns the connection for the next step.
func (n nuisance) step(v *service, c *conn) *conn {
	text := n.again
	if c == nil {
		var err error
		if c, err = v.dial(v.addrs[0]); err != nil {
			return nil // The server may reject a nuisance.
		}
		text = n.first + text
	}
	_ = c.SetWriteDeadline(time.Now().Add(time.Millisecond))
	if _, err := c.Write([]byte(text)); n.hangsUp || err != nil && !os.IsTimeout(err) {
		c.Close()
		return nil
	}
	return c
}
