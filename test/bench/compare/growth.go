package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"gonum.org/v1/plot"

	"github.com/caddylock/caddylock/caddymodule/load"
)

// growth is what a pair costs while one thing grows and everything else stays as it is.
type growth struct {
	name string
	// what grows, for people, and beside is what stays as it is.
	what, beside string
	kinds        []kind
	// sizes are those that it grows to, each measured in a scene of its own.
	sizes []int
	scene func(size int) scene
}

// scene is what services are measured in.
type scene struct {
	load.Workload
	// held is how many locks others hold meanwhile. The clients take as many other keys in
	// turn, or one for each request in flight if those are more.
	held int
	// longer is how many bytes keys have above the least.
	longer int
	// cores is how many of them a server may use; 0 stands for all.
	cores int
}

// pipelines are for what the cost of the sockets would hide otherwise.
var pipelines = load.Workload{Connections: 8, InFlight: 64}

func (c *comparer) growths() []growth {
	all := []kind{echoKind, caddylockKind, redisKind}
	return []growth{{
		name: "grow/connections", what: "connections", beside: "1 request in flight on each",
		kinds: all, sizes: upTo(c.clients, 10, 10),
		scene: func(size int) scene { return scene{Workload: load.Workload{Connections: size, InFlight: 1}} },
	}, {
		name: "grow/waiters", what: "clients that want one key", beside: "a pair is a handover",
		kinds: all, sizes: append([]int{2}, upTo(c.clients, 10, 10)...),
		scene: func(size int) scene {
			return scene{Workload: load.Workload{Connections: size, InFlight: 1, Contended: true}}
		},
	}, {
		name: "grow/locks", what: "locks held by others", beside: "8 connections, 64 requests in flight on each, for as many other keys in turn",
		kinds: all, sizes: upTo(c.locks, 1, 100),
		scene: func(size int) scene { return scene{Workload: pipelines, held: size} },
	}, {
		name: "grow/bytes", what: "bytes of a key", beside: "8 connections, 64 requests in flight on each",
		kinds: all, sizes: []int{load.KeyLength, 64, 256, 1024},
		scene: func(size int) scene { return scene{Workload: pipelines, longer: size - load.KeyLength} },
	}, {
		// Redis uses one, whatever there is.
		name: "grow/cores", what: "cores for the server", beside: "8 connections, 64 requests in flight on each",
		kinds: []kind{echoKind, caddylockKind}, sizes: []int{1, 2},
		scene: func(size int) scene { return scene{Workload: pipelines, cores: size} },
	}}
}

// upTo returns sizes that grow by a factor, and most as the last one.
func upTo(most, least, factor int) (sizes []int) {
	for size := least; size < most; size *= factor {
		sizes = append(sizes, size)
	}
	return append(sizes, most)
}

// fitClients lowers how many there are to what the limit of open files leaves room for. A lock
// server keeps up to five eighths of it for other things.
func (c *comparer) fitClients() error {
	files, err := openFiles()
	c.clients = min(c.clients, files/8*3)
	return err
}

// grow measures everything that grows, and returns how it is drawn.
func (c *comparer) grow(ctx context.Context) (panels []panel, err error) {
	if err := c.fitClients(); err != nil {
		return nil, err
	}
	for _, g := range c.growths() {
		if !c.run.MatchString(g.name) {
			continue
		}
		c.begin(g.name)
		var steps [][]*row
		for _, size := range g.sizes {
			rows, err := c.growTo(ctx, g, size)
			if err != nil {
				return nil, err
			}
			steps = append(steps, rows)
		}
		c.printGrowth(g, steps)
		panels = append(panels, g.panel(steps))
	}
	return panels, nil
}

// growTo measures services that are new for each size, so that nothing is left of others.
func (c *comparer) growTo(ctx context.Context, g growth, size int) (rows []*row, err error) {
	in := g.scene(size)
	for _, k := range installed(g.kinds...) {
		s, err := c.start(ctx, k, setting{cores: in.cores})
		defer s.close()
		if err == nil && in.held > 0 && !k.grantsNothing {
			err = s.holdAll(ctx, in.held)
		}
		r := &row{kind: k, service: s, load: in.Workload, err: err}
		if k.grantsNothing && in.Contended {
			// The lines of a handover wait for each other, as those of one connection do.
			r.load = load.Workload{Connections: 1, InFlight: 1}
		}
		r.measure = func(ctx context.Context, d time.Duration) (*sample, error) {
			return s.measureIn(ctx, in, r.load, d)
		}
		rows = append(rows, r)
	}
	// The processor time of a pair varies less than what else is measured.
	c.alternate(ctx, rows, c.slice/4)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return rows, nil
}

func (s *service) measureIn(ctx context.Context, in scene, w load.Workload, d time.Duration) (*sample, error) {
	opened, err := s.openLanes(ctx, w, func(lane int) load.LaneConfig {
		config := load.LaneConfig{Number: lane, Prefix: strings.Repeat("k", in.longer)}
		if w.Contended {
			config.Number = 0
		}
		return config
	})
	defer opened.close()
	if err != nil {
		return nil, err
	}
	if w.Contended {
		var contest load.Contest
		return s.drive(ctx, opened, d, contest.Stop, func(int) load.Plan { return contest.NewContender() })
	}
	plan := &turns{keys: max(in.held/(w.Connections*w.InFlight), 1)}
	return s.drive(ctx, opened, d, plan.Stop, func(int) load.Plan { return plan })
}

func (c *comparer) printGrowth(g growth, steps [][]*row) {
	heads := []string{"server CPU µs/pair"}
	for _, size := range g.sizes {
		heads = append(heads, sizeText(size))
	}
	t := newText(c.out, fmt.Sprintf("More %s (%s)", g.what, g.beside), heads...)
	defer t.end()
	for i, first := range steps[0] {
		cells := []string{first.name(g.scene(g.sizes[0]).Workload)}
		for _, rows := range steps {
			if r := rows[i]; r.err != nil {
				cells = append(cells, c.failure(r.kind, r.err))
			} else {
				cells = append(cells, of(r.samples, (*sample).cpuEach).spread())
			}
		}
		t.row(cells...)
	}
}

// sizeText writes thousands and millions as k and M if nothing gets lost.
func sizeText(size int) string {
	scaled, unit := thousands(float64(size))
	if scaled*10 != math.Trunc(scaled*10) {
		return strconv.Itoa(size)
	}
	return strconv.FormatFloat(scaled, 'f', -1, 64) + unit
}

// panel returns what is drawn of it.
func (g growth) panel(steps [][]*row) panel {
	p := panel{unit: "µs of server CPU for a pair", title: g.what}
	for _, size := range g.sizes {
		p.ticks = append(p.ticks, plot.Tick{Value: float64(size), Label: sizeText(size)})
	}
	for i, first := range steps[0] {
		l := line{kind: first.kind}
		for n, rows := range steps {
			if rows[i].err == nil {
				l.points = append(l.points, point{float64(g.sizes[n]), of(rows[i].samples, (*sample).cpuEach)})
			}
		}
		p.lines = append(p.lines, l)
	}
	return p
}
