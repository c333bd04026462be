package load

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client"
)

// Service describes the server or cluster of a [Follower].
type Service struct {
	// Addrs are the addresses of the nodes.
	Addrs []string
	// Dial opens a load connection to one node. It must be safe for concurrent use, apply its own
	// timeout, and return when ctx ends.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Client is a client of Addrs with the same identity as Dial's connections. It holds one lock
	// until the caller closes it.
	Client *client.Client
}

// Follower runs workloads on the active node, and follows it when it changes. It runs one workload
// at a time, and must not be used after an error.
type Follower struct {
	service  Service
	witness  witness
	active   string       // the address of the active node
	stats    client.Stats // the witness's counters when that node was found
	servedAt time.Time    // when that node was last known to serve
}

// Follow finds the active node of a service.
func Follow(ctx context.Context, service Service) (*Follower, error) {
	if len(service.Addrs) == 0 || service.Dial == nil || service.Client == nil {
		return nil, errors.New("the service needs Addrs, Dial and Client")
	}
	f := &Follower{service: service, witness: witness{Client: service.Client, prefix: newPrefix()}}
	if err := f.witness.hold(ctx); err != nil {
		return nil, err
	}
	if err := f.moveTo(ctx, f.witness.held); err != nil {
		return nil, err
	}
	return f, nil
}

// moveTo directs later segments to the node that has just granted lock.
func (f *Follower) moveTo(ctx context.Context, lock *client.Lock) error {
	addr, err := f.locate(ctx, lock)
	if err == nil {
		f.active, f.stats, f.servedAt = addr, f.witness.Stats(), time.Now()
	}
	return err
}

// Run is like the function [Run], but continues after interruptions and ignores c.Dial. It calls
// resumed, if not nil, after each interruption that ends. c.Progress runs on another goroutine.
//
// Wrong replies and rejections still end the run, and so does a broken connection if the Go client
// noticed no fault. Run waits for an unavailable service until c.Duration is over and the client
// gives up. The error then matches [client.ErrUnavailable]. Errors come with the partial report.
func (f *Follower) Run(ctx context.Context, c Config, resumed func(Interruption)) (Report, error) {
	c.Dial = func(ctx context.Context) (net.Conn, error) { return f.service.Dial(ctx, f.active) }
	if err := c.check(); err != nil {
		return Report{}, fmt.Errorf("starting the load: %w", err)
	}
	r := &followedRun{Follower: f, config: c, resumed: resumed}
	r.first = r.startSegment(ctx, c.Duration)
	stopProgress := r.startProgress()
	err := r.runSegments(ctx)
	r.report.Result = r.totals.result(c.Workload, r.elapsed())
	stopProgress()
	if r.report.Unreleased == nil {
		// A frozen node that wakes up can grant old requests and merge them into the active node,
		// so the sweep after each interruption is not enough.
		r.report.Unreleased = sweep(ctx, f.service.Client, c.Workload, r.abandoned...)
	}
	return r.report, err
}

// followedRun is one call of Follower.Run.
type followedRun struct {
	*Follower
	config    Config
	resumed   func(Interruption)
	first     *segment
	current   atomic.Pointer[segment]
	abandoned []string // the key prefixes of segments that may have left locks
	totals    totals
	report    Report
}

func (r *followedRun) elapsed() time.Duration { return time.Since(r.first.began()) }

func (r *followedRun) remaining() time.Duration { return r.config.Duration - r.elapsed() }

func (r *followedRun) startSegment(ctx context.Context, duration time.Duration) *segment {
	c := r.config
	c.Duration, c.Progress = duration, nil
	s := startSegment(ctx, c, r.totals.pairs)
	r.current.Store(s)
	return s
}

func (r *followedRun) runSegments(ctx context.Context) error {
	for s := r.first; ; s = r.startSegment(ctx, r.remaining()) {
		fault := r.watch(ctx, s)
		if fault != nil && fault.confirmed {
			s.abort()
		}
		<-s.done
		r.totals.add(s.run)
		if s.completed() > 0 {
			r.servedAt = s.lastReply()
		}
		if s.mayHoldLocks() {
			r.abandoned = append(r.abandoned, s.prefix)
		}
		if fault == nil {
			return s.err
		}
		if err := r.resume(ctx, s, fault); err != nil || r.remaining() <= 0 {
			return err
		}
	}
}

// startProgress reports the progress, also between segments, until stop is called.
func (r *followedRun) startProgress() (stop func()) {
	if r.config.Progress == nil {
		return func() {}
	}
	stopped := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		select {
		case <-r.first.opened:
		case <-r.first.done:
		}
		var p Progress
		for ticks := time.Tick(progressInterval); ; {
			select {
			case <-stopped:
				return
			case <-ticks:
				s := r.current.Load()
				p = p.next(r.elapsed(), s.earlier+s.completed())
				r.config.Progress(p)
			}
		}
	})
	return func() {
		close(stopped)
		reporting.Wait()
	}
}
