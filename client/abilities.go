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

// forgetAbilities drops the answer that a node gave before its promotion. cn.mu must be held.
func (cn *conn) forgetAbilities() {
	if cn.abilities != nil && cn.abilities.tag == 0 {
		cn.abilities = nil
	}
}

// takeAbilities keeps r if it is the answer. An older server refuses the question, and so names nothing.
// cn.mu must be held.
func (cn *conn) takeAbilities(r *wire.Reply) {
	a := cn.abilities
	if a == nil || a.tag == 0 || a.tag != r.Tag {
		return
	}
	if r.Kind == wire.KindCan {
		a.names = strings.Fields(string(r.Text))
	}
	a.tag = 0
	cn.link.client.router.outcomesTaken.Store(slices.Contains(a.names, wire.AbilityOutcome))
	close(a.answered)
}

// can reports whether the server has named an ability in time. Use it for a fact that a request can
// do without.
func (cn *conn) can(ctx context.Context, ability string) bool {
	names, _ := cn.abilitiesInTime(ctx)
	return slices.Contains(names, ability)
}

// takesOutcomes reports whether to send an outcome on cn. A node that has just taken over may answer
// late, and then the latest answer of any node decides. A node that is too old after all refuses the
// question before it closes the connection, so the next attempt has no outcome.
func (cn *conn) takesOutcomes(ctx context.Context) bool {
	if names, answered := cn.abilitiesInTime(ctx); answered {
		return slices.Contains(names, wire.AbilityOutcome)
	}
	return cn.link.client.router.outcomesTaken.Load()
}

// abilitiesInTime waits for the server's abilities, until abilitiesTimeout after the question.
func (cn *conn) abilitiesInTime(ctx context.Context) (names []string, answered bool) {
	c := cn.link.client
	a := cn.askAbilities()
	select {
	case <-a.answered:
		return a.names, true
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
	return a.names, a.tag == 0
}
