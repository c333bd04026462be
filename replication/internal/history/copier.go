package history

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// pageTimeout ends the question to a peer that is alive and never answers. The relay notices a dead one sooner.
	pageTimeout = time.Minute
	// minPageRest spreads a long copy on a fast link, where it would otherwise take half of a core from the locks.
	// A page has about 150 records, so a rest of 150 ms would fall behind 1,000 records a second.
	minPageRest = 25 * time.Millisecond
	// maxTurn is how long a peer that does not answer keeps the node from asking the others.
	maxTurn = 500 * time.Millisecond
	// warnAfter is how long the copy from a peer may fail before the log says so. A restart takes less.
	warnAfter = time.Minute
)

var errNoPage = errors.New("the peer's answer is no page of the history")

// AskFunc sends a question to the peer at an address, and returns what [History.Answer] makes of it there.
type AskFunc func(ctx context.Context, peer string, question []byte) ([]byte, error)

// Copier fetches what the linked peers know of the past. It has a goroutine for each peer.
type Copier struct {
	history *History
	ask     AskFunc
	// turn is full while a page is fetched. Two peers that are asked at once would send the same records.
	turn chan struct{}

	mu      sync.Mutex
	sources map[string]*source
}

// source is a linked peer.
type source struct {
	addr string
	stop context.CancelFunc
	// exhausted reports whether its last answer was a page with all that the node lacked.
	exhausted atomic.Bool
}

// NewCopier returns a copier that waits for Run.
func NewCopier(h *History, ask AskFunc) *Copier {
	return &Copier{history: h, ask: ask, turn: make(chan struct{}, 1), sources: make(map[string]*source)}
}

// HasAll reports whether the node has linked peers, and got all that they knew when it last asked them.
func (c *Copier) HasAll() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sources {
		if !s.exhausted.Load() {
			return false
		}
	}
	return len(c.sources) > 0
}

// Run copies until the node stops. linked returns the addresses of the peers that have a link.
func (c *Copier) Run(linked func() []string) {
	var running sync.WaitGroup
	defer running.Wait()
	ticker := time.NewTicker(CopyInterval)
	defer ticker.Stop()
	for arrives(c.history.env.Context, ticker.C) {
		if !c.history.IsLoading() { // The file may have the same records.
			c.setSources(linked(), &running)
		}
	}
}

// setSources starts to copy from new peers, and stops the questions to those that have lost their link.
func (c *Copier) setSources(linked []string, running *sync.WaitGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for addr, s := range c.sources {
		if !slices.Contains(linked, addr) {
			s.stop()
			delete(c.sources, addr)
		}
	}
	for _, addr := range linked {
		if c.sources[addr] == nil {
			ctx, stop := context.WithCancel(c.history.env.Context)
			s := &source{addr: addr, stop: stop}
			c.sources[addr] = s
			running.Go(func() { c.follow(ctx, s) })
		}
	}
}

// follow catches up with a peer once in every CopyInterval, until ctx ends.
func (c *Copier) follow(ctx context.Context, s *source) {
	e := c.history.env
	ticker := time.NewTicker(CopyInterval)
	defer ticker.Stop()

	failingSince, warned := lockcore.Never, false
	for more := false; ; {
		failingSince = min(failingSince, e.Now())
		var err error
		more, err = c.fetchInTurn(ctx, s, !more)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			failingSince, warned = lockcore.Never, false
		case !warned && e.Now().Since(failingSince) >= warnAfter:
			warned = true
			e.Log().Warn("cannot copy a peer's history: its records may be lost with it; let this node connect to the peer's address",
				zap.String("event", "history-not-copied"), zap.String("peer", s.addr), zap.Error(err))
		}
		if !more && !arrives(ctx, ticker.C) {
			return
		}
	}
}

// fetchInTurn fetches one page, and reports whether the peer has more. If so, it rests as long as the page took,
// which leaves half of a slow link to the locks.
func (c *Copier) fetchInTurn(ctx context.Context, s *source, briefly bool) (more bool, err error) {
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	endTurn := sync.OnceFunc(func() { <-c.turn })
	defer endTurn()
	overdue := time.AfterFunc(maxTurn, endTurn)

	began := c.history.env.Now()
	more, err = c.fetch(ctx, s.addr, briefly)
	overdue.Stop()
	s.exhausted.Store(err == nil && !more)
	if more {
		arrives(ctx, time.After(max(minPageRest, c.history.env.Now().Since(began))))
	}
	return more, err
}

// fetch fetches one page. Within a long copy, a brief question would often cost a second round trip.
func (c *Copier) fetch(ctx context.Context, peer string, briefly bool) (more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()

	questions := []func() []byte{c.history.BriefQuestion, c.history.Question}
	if !briefly {
		questions = questions[1:]
	}
	for _, question := range questions {
		answer, err := c.ask(ctx, peer, question())
		if err != nil {
			return false, err
		}
		if more, isPage := c.history.Take(answer); isPage {
			return more, nil
		}
	}
	return false, errNoPage
}

// arrives waits for a time, and reports whether it came before the end of ctx.
func arrives(ctx context.Context, at <-chan time.Time) bool {
	select {
	case <-at:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
