package replication

import (
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/logline"
)

// DenialReason says why a client was refused. The names stay the same in every release.
type DenialReason string

// The reasons.
const (
	// DeniedRight: the rules do not allow the client this with the key.
	DeniedRight DenialReason = "no-right"
	// DeniedToken: no client of the rules has the access token.
	DeniedToken DenialReason = "unknown-access-token"
	// DeniedEndedToken: the access token is over.
	DeniedEndedToken DenialReason = "ended-access-token"
	// DeniedLock: the lock is that of another identity.
	DeniedLock DenialReason = "lock-of-another-identity"
	// DeniedCertificate: the authority of the client's certificate has revoked it.
	DeniedCertificate DenialReason = "revoked-certificate"
	// DeniedGuess: the client tries one token after another.
	DeniedGuess DenialReason = "wrong-token"
	// DeniedQuota: the client has as much as it may have, or asks for too long a lease.
	DeniedQuota DenialReason = "quota"
)

// Denial is a request that was refused, and others like it: by the same client, for the same
// reason, with the same op and key.
type Denial struct {
	Reason DenialReason
	Op     wire.Op
	// Key is empty if the client was refused when it introduced itself.
	Key string
	// Limit is the option of a quota that was in the way, such as max_keys; empty for other reasons.
	Limit string
	// Identity, Client and Addr are those of the last time.
	Identity, Client, Addr string
	Count                  int
	First, Last            time.Time
}

const (
	// maxDenialsEach is how many denials of a client are remembered.
	maxDenialsEach = 10
	// maxDenials is how many there are of all.
	maxDenials = 1000
)

// denials are the last ones of each client.
type denials struct {
	mu      sync.Mutex
	clients map[string]*deniedClient
	total   int
}

// deniedClient has its denials in the order of their last time.
type deniedClient struct{ last []Denial }

// note takes a denial in. key is only read.
func (d *denials) note(one Denial, key []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := logline.Client(one.Identity, one.Addr)
	client := d.clients[name]
	if client == nil {
		client = new(deniedClient)
		if d.clients == nil {
			d.clients = make(map[string]*deniedClient)
		}
		d.clients[name] = client
	}
	one.Count, one.First = 1, one.Last
	i := slices.IndexFunc(client.last, func(e Denial) bool {
		return e.Reason == one.Reason && e.Limit == one.Limit && e.Op == one.Op && e.Key == string(key)
	})
	if i >= 0 {
		before := &client.last[i]
		one.Key, one.Count, one.First = before.Key, before.Count+1, before.First
		client.last = append(slices.Delete(client.last, i, i+1), one)
		return
	}
	one.Key = string(key)
	client.last = append(client.last, one)
	d.total++
	switch {
	case len(client.last) > maxDenialsEach:
		d.dropOldest(name)
	case d.total > maxDenials:
		d.dropOldest(d.mostDenied())
	}
}

func (d *denials) dropOldest(name string) {
	client := d.clients[name]
	client.last = slices.Delete(client.last, 0, 1)
	d.total--
	if len(client.last) == 0 {
		delete(d.clients, name)
	}
}

// mostDenied returns the client of which one is forgotten for a new denial: of those with an
// identity or of those without, of whichever there are more denials, the one with the most; of
// several, the one that was denied longest ago. So neither one client nor strangers from many
// addresses push out all others.
func (d *denials) mostDenied() (name string) {
	named := 0
	for _, c := range d.clients {
		if c.isNamed() {
			named += len(c.last)
		}
	}
	var most *deniedClient
	for candidate, c := range d.clients {
		if c.isNamed() != (named > d.total/2) {
			continue
		}
		if most == nil || len(c.last) > len(most.last) || len(c.last) == len(most.last) && c.last[0].Last.Before(most.last[0].Last) {
			name, most = candidate, c
		}
	}
	return name
}

func (c *deniedClient) isNamed() bool { return c.last[0].Identity != "" }

// list returns all, the latest first.
func (d *denials) list() []Denial {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]Denial, 0, d.total)
	for _, c := range d.clients {
		all = append(all, c.last...)
	}
	slices.SortFunc(all, func(a, b Denial) int { return b.Last.Compare(a.Last) })
	return all
}

// Denials returns the last requests that this node has denied to each client, the latest first:
// ten of each identity, or of each address for clients without one, and 1000 of all.
func (n *Node) Denials() []Denial { return n.denials.list() }

// deny refuses what the client is not allowed.
func (c *Conn) deny(r *wire.Request, why DenialReason) {
	c.noteDenial(r, why)
	if c.permission.revoked != nil {
		c.refuse(r, wire.CodeRevoked)
		return
	}
	c.refuse(r, wire.CodeDenied)
}

// noteDenial is for who answers the request by another code than denied. It is called with busy
// held, and may be called with the mutex of a shard held.
func (c *Conn) noteDenial(r *wire.Request, why DenialReason) { c.noteDenialBy(r, why, "") }

// noteDenialBy is noteDenial with the option of a quota that was in the way.
func (c *Conn) noteDenialBy(r *wire.Request, why DenialReason, limit string) {
	c.node.noteDenialOf(c.owner, &c.permission, r, why, limit)
}

// noteDenialOf notes a denied request. An ended access token or a revoked certificate replaces the
// given reason.
func (n *Node) noteDenialOf(owner *lockcore.Owner, p *permission, r *wire.Request, why DenialReason, limit string) {
	client := owner.Client
	if r.Op == wire.OpHello {
		client = string(r.Client)
	}
	identity := owner.Identity
	if former, is := n.endedToken(p); is {
		why, identity = DeniedEndedToken, former
	}
	certificate := zap.Skip()
	if revoked := p.revoked; revoked != nil {
		why, certificate = DeniedCertificate, zap.String("certificate", revokedName(revoked))
	}
	n.noteDenial(Denial{Reason: why, Limit: limit, Op: r.Op, Identity: identity, Client: client, Addr: owner.Addr}, r.Key, certificate)
}

// noteRefusedTurn is noteDenial for an acquire that has waited, and whose client has as many keys as
// it may. It is called with the mutex of the shard held, and perhaps not with busy.
func (c *Conn) noteRefusedTurn(key []byte) {
	owner := c.seen.Load()
	c.node.noteDenial(Denial{
		Reason: DeniedQuota, Limit: limitKeys, Op: wire.OpAcquire,
		Identity: owner.Identity, Client: owner.Client, Addr: owner.Addr,
	}, key, zap.Skip())
}

// The options by which a quota denies something.
const (
	limitKeys    = "max_keys"
	limitWaiters = "max_waiters"
	limitLease   = "max_lease"
)

func limitField(limit string) zap.Field {
	if limit == "" {
		return zap.Skip()
	}
	return zap.String("limit", limit)
}

func (n *Node) noteDenial(d Denial, key []byte, certificate zap.Field) {
	d.Last = n.wall()
	n.denials.note(d, key)
	n.trail.denied(&d, key)
	n.clientLog.Load().Warn("access denied", zap.String("event", "access-denied"), zap.String("reason", string(d.Reason)), limitField(d.Limit),
		zap.String("op", string(rune(d.Op))), zap.String("key", string(key)),
		zap.String("identity", d.Identity), zap.String("client", d.Client), zap.String("client_addr", d.Addr), certificate)
}
