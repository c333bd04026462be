package audit

import (
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// DenialReason says why a request was denied. The values never change.
type DenialReason string

const (
	// DeniedRight means that the rules do not allow the request for this key.
	DeniedRight DenialReason = "no-right"
	// DeniedToken means that the rules do not know the access token.
	DeniedToken DenialReason = "unknown-access-token"
	// DeniedEndedToken means that the access token has expired.
	DeniedEndedToken DenialReason = "ended-access-token"
	// DeniedLock means that another identity holds the lock.
	DeniedLock DenialReason = "lock-of-another-identity"
	// DeniedCertificate means that the client's certificate is revoked.
	DeniedCertificate DenialReason = "revoked-certificate"
	// DeniedGuess means that the client seems to guess fencing tokens.
	DeniedGuess DenialReason = "wrong-token"
	// DeniedLimit means that a rule fixes another limit of holders for the key.
	DeniedLimit DenialReason = "wrong-limit"
	// DeniedQuota means that the request exceeds the identity's quota.
	DeniedQuota DenialReason = "quota"
)

// Denial counts the denied requests of one client that have the same reason, op and key.
type Denial struct {
	Reason DenialReason
	Op     wire.Op
	// Key is empty for a hello.
	Key string
	// Limit names the exceeded quota, such as max_keys, if the reason is DeniedQuota.
	Limit string
	// Rule is the rule that fixes the limit, if the reason is DeniedLimit.
	Rule string
	// Identity, Client and Addr are from the last request.
	Identity, Client, Addr string
	Count                  int
	First, Last            time.Time
}

const (
	maxDenialsPerClient = 10
	maxDenials          = 1000
)

// Denials keeps the recent denials of each client. Its methods may be called concurrently, also
// under a shard's mutex.
type Denials struct {
	trail *Trail

	mu sync.Mutex
	// byClient has each client's denials, oldest first.
	byClient map[string][]Denial
	total    int
}

// NewDenials returns an empty list that also reports to the trail.
func NewDenials(trail *Trail) *Denials {
	return &Denials{trail: trail, byClient: make(map[string][]Denial)}
}

// Report remembers a denial, and writes it to the log and the trail. certificate names the client's
// revoked certificate, if any.
func (ds *Denials) Report(d Denial, certificate string) {
	d.Last = ds.trail.env.Wall()
	ds.Remember(d)
	ds.trail.recordDenial(&d)
	ds.trail.env.ClientLog().Warn("access denied", zap.String("event", "access-denied"),
		zap.String("reason", string(d.Reason)), optionalField("limit", d.Limit), zap.String("op", string(rune(d.Op))), zap.String("key", d.Key),
		zap.String("identity", d.Identity), zap.String("client", d.Client), logline.ClientName(d.Client), zap.String("client_addr", d.Addr),
		optionalField("certificate", certificate))
}

func optionalField(name, value string) zap.Field {
	if value == "" {
		return zap.Skip()
	}
	return zap.String(name, value)
}

// Remember adds a denial that happened at d.Last to the list.
func (ds *Denials) Remember(d Denial) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	client := logline.Client(d.Identity, d.Addr)
	recent := ds.byClient[client]
	d.Count, d.First = 1, d.Last
	same := func(e Denial) bool {
		return e.Reason == d.Reason && e.Limit == d.Limit && e.Op == d.Op && e.Key == d.Key
	}
	if i := slices.IndexFunc(recent, same); i >= 0 {
		d.Count, d.First = recent[i].Count+1, recent[i].First
		recent = slices.Delete(recent, i, i+1)
	} else {
		ds.total++
	}
	ds.byClient[client] = append(recent, d)
	switch {
	case len(recent) >= maxDenialsPerClient:
		ds.dropOldest(client)
	case ds.total > maxDenials:
		ds.dropOldest(ds.mostDenied())
	}
}

func (ds *Denials) dropOldest(client string) {
	ds.total--
	if ds.byClient[client] = slices.Delete(ds.byClient[client], 0, 1); len(ds.byClient[client]) == 0 {
		delete(ds.byClient, client)
	}
}

// mostDenied picks the client that loses an entry when the list is full. It looks at identities or
// at anonymous clients, whichever have more entries, and picks the client with the most. So neither
// one client nor a flood from many addresses pushes out all others.
func (ds *Denials) mostDenied() (client string) {
	identified := 0
	for _, recent := range ds.byClient {
		if recent[0].Identity != "" {
			identified += len(recent)
		}
	}
	var most []Denial
	for candidate, recent := range ds.byClient {
		if (recent[0].Identity != "") != (identified > ds.total/2) {
			continue
		}
		if len(recent) > len(most) || len(recent) == len(most) && recent[0].Last.Before(most[0].Last) {
			client, most = candidate, recent
		}
	}
	return client
}

// List returns the denials, newest first.
func (ds *Denials) List() []Denial {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	all := make([]Denial, 0, ds.total)
	for _, recent := range ds.byClient {
		all = append(all, recent...)
	}
	slices.SortFunc(all, func(a, b Denial) int { return b.Last.Compare(a.Last) })
	return all
}
