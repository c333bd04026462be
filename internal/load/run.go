package load

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"
)

const (
	progressInterval = time.Second
	// drainTimeout is how long requests in flight may take after the run ends.
	drainTimeout = 10 * time.Second
	// failedDrainTimeout replaces drainTimeout after a connection has failed. It is short because
	// the other connections may be waiting for a key that the failed one holds.
	failedDrainTimeout = 2 * time.Second
	// randomChars gives a run's keys 20 random bits, and a typical length of 26 bytes.
	randomChars = 4
)

// Run opens a workload's connections, runs it for c.Duration and returns the measurements. A wrong
// reply, a [RefusedError], a [MovedError] or a broken connection ends the run with an error that
// names the connection.
//
// If ctx ends, Run starts no new pairs, releases its locks and returns an error that wraps the
// context's cause. Once the connections are open, every error comes with the partial result.
//
// Run returns within 10 seconds after Duration or ctx ends, and within 2 seconds after a failure,
// provided that Dial honours its context. Locks that it could not release expire with their leases.
// Each run has its own keys, so runs may overlap.
func Run(ctx context.Context, c Config) (Result, error) {
	if err := c.check(); err != nil {
		return Result{}, fmt.Errorf("starting the load: %w", err)
	}
	r := newRun(c)
	defer r.close()
	if err := r.open(ctx); err != nil {
		return Result{}, err
	}
	err := r.measure(ctx)
	var sum totals
	sum.add(r)
	return sum.result(c.Workload, time.Since(r.begin)), err
}

// run is a workload on one set of connections.
type run struct {
	config       Config
	conns        []*Conn
	scripts      []Script // one for each connection
	pairs        Pairs
	contests     []Contest // one for each contended key
	begin        time.Time
	ended        chan outcome
	lastProgress Progress
	prefix       string          // starts every key
	deadline     time.Time       // of the connections, once the run is stopping
	failed       chan struct{}   // closed when the first connection fails
	aborted      <-chan struct{} // ends the run without waiting for replies; may be nil
}

func newRun(c Config) *run {
	c.Lease = cmp.Or(c.Lease, DefaultLease)
	return &run{config: c, prefix: newPrefix(), failed: make(chan struct{})}
}

func newPrefix() string { return "bench/" + rand.Text()[:randomChars] }

// outcome is the result of one connection's Run.
type outcome struct {
	conn int
	err  error
}

func (r *run) open(ctx context.Context) error {
	connections := r.config.Workload.totalConns()
	for i := range connections {
		if err := r.openConn(ctx, i); err != nil {
			return fmt.Errorf("opening connection %d of %d: %w", i+1, connections, err)
		}
	}
	return nil
}

func (r *run) openConn(ctx context.Context, i int) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	conn, err := r.config.Dial(ctx)
	if err != nil {
		return err
	}
	c, err := NewConn(conn, ConnConfig{
		Number:    r.config.Workload.keyNumber(i),
		Slots:     r.config.Workload.InFlight,
		Prefix:    r.prefix,
		Lease:     r.config.Lease,
		ReadGrant: r.config.ReadGrant,
	})
	if err != nil {
		_ = conn.Close()
		return err
	}
	r.conns = append(r.conns, c)
	return nil
}

func (r *run) close() {
	for _, conn := range r.conns {
		_ = conn.conn.Close()
	}
}

func (r *run) measure(ctx context.Context) error {
	w := r.config.Workload
	r.scripts, r.contests = make([]Script, len(r.conns)), make([]Contest, max(w.Keys, 1))
	for i := range r.scripts {
		r.scripts[i] = &r.pairs
		if w.Contended {
			r.scripts[i] = r.contests[w.keyNumber(i)].NewContender()
		}
	}
	r.ended = make(chan outcome, len(r.conns))
	r.begin = time.Now()
	for i, conn := range r.conns {
		go func() { r.ended <- outcome{i, conn.Run(r.scripts[i])} }()
	}
	return r.supervise(ctx)
}

// supervise waits for all connections to finish. It stops them when Duration or ctx ends. A failure
// shortens the remaining time to drain.
func (r *run) supervise(ctx context.Context) error {
	end, ticks := time.NewTimer(r.config.Duration), time.NewTicker(progressInterval)
	defer end.Stop()
	defer ticks.Stop()
	ending, done, aborted := end.C, ctx.Done(), r.aborted
	stop := func(timeout time.Duration) {
		ending, done = nil, nil
		r.stop(timeout)
	}
	var cancelled, failure error
	for running := len(r.conns); running > 0; {
		select {
		case o := <-r.ended:
			running--
			if o.err != nil && failure == nil {
				failure = r.connError(o)
				close(r.failed)
				stop(failedDrainTimeout)
			}
		case <-aborted:
			aborted = nil
			stop(0)
		case <-ending:
			stop(drainTimeout)
		case <-done:
			cancelled = fmt.Errorf("the load ended early: %w", context.Cause(ctx))
			stop(drainTimeout)
		case <-ticks.C:
			r.progress()
		}
	}
	if cancelled != nil && failure != nil {
		return fmt.Errorf("%w; then %w", cancelled, failure)
	}
	return cmp.Or(cancelled, failure)
}

// connError adds the connection's number and address to its error.
func (r *run) connError(o outcome) error {
	conn := r.conns[o.conn].conn
	return fmt.Errorf("connection %d of %d, %s: %w", o.conn+1, len(r.conns), conn.RemoteAddr(), o.err)
}

// stop lets the connections finish their current pairs within timeout. It never extends an earlier
// timeout.
func (r *run) stop(timeout time.Duration) {
	r.pairs.Stop()
	for i := range r.contests {
		r.contests[i].Stop()
	}
	deadline := time.Now().Add(timeout)
	if !r.deadline.IsZero() && r.deadline.Before(deadline) {
		return
	}
	r.deadline = deadline
	for _, conn := range r.conns {
		_ = conn.conn.SetDeadline(deadline)
	}
}

func (r *run) progress() {
	r.lastProgress = r.lastProgress.next(time.Since(r.begin), r.units())
	if r.config.Progress != nil {
		r.config.Progress(r.lastProgress)
	}
}

func (r *run) units() (sum int64) {
	for _, conn := range r.conns {
		sum += conn.Units()
	}
	return sum
}
