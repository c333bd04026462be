package client

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// abilitiesTimeout is how long after the question a request still waits for a server's abilities.
const abilitiesTimeout = 500 * time.Millisecond

// abilities is the question what the server behind one connection can do, and its answer.
type abilities struct {
	// tag is 0 once the answer has arrived. It is guarded by conn.mu.
	tag   uint64
	asked int64
	// names is set before answered is closed.
	names    []string
	answered chan struct{}
}

// expectOutcomes makes each connection ask for its server's abilities as soon as it is usable. A release
// that had to ask would drop its outcome if the server stalled just then.
func (r *router) expectOutcomes() {
	if r.expectsOutcomes.Load() {
		return
	}
	r.expectsOutcomes.Store(true)
	r.askAbilities()
}

// askAbilities asks on every usable connection.
func (r *router) askAbilities() {
	if usable := r.usable.Load(); usable != nil {
		for _, cn := range *usable {
			cn.askAbilities()
		}
	}
}

// askAbilities sends the question, unless this connection has done so before. It does not block.
func (cn *conn) askAbilities() *abilities {
	c := cn.link.client
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.abilities == nil {
		tag := c.newTag()
		cn.abilities = &abilities{tag: tag, asked: c.now(), answered: make(chan struct{})}
		cn.appendRequest(&wire.Request{Op: wire.OpCan, Tag: tag, Key: []byte(ownAbilities)})
	}
	return cn.abilities
}

// take keeps r if it is the answer. An older server refuses the question, and so names nothing. a may
// be nil. conn.mu must be held.
func (a *abilities) take(r *wire.Reply) {
	if a == nil || a.tag == 0 || a.tag != r.Tag {
		return
	}
	if r.Kind == wire.KindCan {
		a.names = strings.Fields(string(r.Text))
	}
	a.tag = 0
	close(a.answered)
}

// can reports whether the server has named an ability in time. Use it for a fact that a request can
// do without.
func (cn *conn) can(ctx context.Context, ability string) bool {
	c := cn.link.client
	a := cn.askAbilities()
	select {
	case <-a.answered:
		return slices.Contains(a.names, ability)
	default:
	}

	ctx, cancel := c.withTimeout(ctx, abilitiesTimeout-time.Duration(c.now()-a.asked))
	defer cancel()
	select {
	case <-a.answered:
	case <-cn.closed:
	case <-ctx.Done():
	}

	cn.mu.Lock()
	defer cn.mu.Unlock()
	return slices.Contains(a.names, ability)
}
