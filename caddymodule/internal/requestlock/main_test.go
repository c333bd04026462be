package requestlock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/poll"
)

func TestMain(m *testing.M) {
	environ.Isolate()
	m.Run()
}

const testLease = 30 * time.Second

// rig runs limiters without Caddy, on a lock server whose clock the test moves. Limiters share the state of the
// process, so these tests cannot run in parallel.
type rig struct {
	*locktest.Server
	t        *testing.T
	limiters int
}

func newRig(t *testing.T) *rig { return &rig{Server: locktest.New(t), t: t} }

// limiter returns a limiter with a client of its own. change may be nil.
func (g *rig) limiter(key string, change func(*Settings)) *Limiter {
	return g.limiterWith(g.NewClient(client.WithIndependentCallers(), client.WithHook(reportLoss)), key, change)
}

func (g *rig) limiterWith(c *client.Client, key string, change func(*Settings)) *Limiter {
	template, err := requestkey.Parse(key, requestkey.Hashing{})
	if err != nil {
		g.t.Fatal(err)
	}
	g.limiters++
	s := Settings{
		Key: template, Limit: 1, Wait: time.Hour, Lease: testLease, Linger: time.Hour, MaxRequests: 100,
		Servers: Servers{Addrs: fmt.Sprint("127.0.0.1:", g.limiters)},
	}
	if change != nil {
		change(&s)
	}
	l, err := New(caddy.Context{}, s)
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(l.Close)
	useClient(l, c)
	return l
}

// useClient gives c to all limiters with the servers of l. The last of them closes it.
func useClient(l *Limiter, c *client.Client) {
	shared := join(l.servers)
	defer leave(l.servers)
	shared.client, shared.closed, shared.releaseNode = c, make(chan struct{}), func() {}
}

// call is a request whose last handler works until it is finished or cancelled.
type call struct {
	t             *testing.T
	leave, finish func()
	began, ended  chan struct{}
	// work is set when began is closed, and status when ended is.
	work   *http.Request
	status int
}

func (g *rig) send(limiters ...*Limiter) *call {
	ctx, leave := context.WithCancel(g.t.Context())
	finished := make(chan struct{})
	c := &call{t: g.t, leave: leave, finish: sync.OnceFunc(func() { close(finished) }), began: make(chan struct{}), ended: make(chan struct{})}
	chain := caddyhttp.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) error {
		c.work = r.Clone(r.Context())
		close(c.began)
		select {
		case <-finished:
		case <-r.Context().Done():
		}
		return nil
	})
	for _, l := range slices.Backward(limiters) {
		next := chain
		chain = func(w http.ResponseWriter, r *http.Request) error { return l.ServeHTTP(w, r, next) }
	}

	w := httptest.NewRecorder()
	r := caddyhttp.PrepareRequest(httptest.NewRequestWithContext(ctx, "GET", "/", nil), caddy.NewReplacer(), w, new(caddyhttp.Server))
	go func() {
		defer close(c.ended)
		c.status = http.StatusOK
		if failure, ok := errors.AsType[caddyhttp.HandlerError](chain(w, r)); ok {
			c.status = failure.StatusCode
		}
	}()
	g.t.Cleanup(func() {
		c.finish()
		<-c.ended
	})
	return c
}

func (c *call) awaitWork() *call {
	c.t.Helper()
	poll.Until(c.t, "the request reaches its handler", func() bool { return isClosed(c.began) })
	return c
}

func (c *call) want(status int) {
	c.t.Helper()
	poll.Until(c.t, "the request ends", func() bool { return isClosed(c.ended) })
	if c.status != status {
		c.t.Errorf("got the status %d, want %d", c.status, status)
	}
}

func (c *call) wantRefused(status int) {
	c.t.Helper()
	c.want(status)
	if isClosed(c.began) {
		c.t.Error("the request has reached its handler")
	}
}

// wantToComplete checks that the request runs, and finishes it.
func (c *call) wantToComplete() {
	c.t.Helper()
	if err := c.awaitWork().work.Context().Err(); err != nil {
		c.t.Errorf("the request was stopped: %v", err)
	}
	c.finish()
	c.want(http.StatusOK)
}
