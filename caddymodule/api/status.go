package api

import (
	"context"
	"net/http"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/internal/version"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/role"
)

// started approximates the start time of the process.
var started = time.Now()

func serveStatus(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "cluster")
	if err != nil {
		return err
	}
	cluster, err := p.optionalBool("cluster")
	if err != nil {
		return err
	}

	status, stats := v.node.Status(), v.node.Stats()
	own := v.status(&status, &stats)
	if cluster != nil && *cluster {
		v.includePeers(r, own)
	} else if status.Role == role.Active { // A standby was asked for its own copy, and gives that as it is.
		jobstate.MarkNotKnown(own.Monitored, own)
	}
	return writeJSON(w, own)
}

// problemsTimeout is shorter than askTimeout, because the status is needed most when a peer hangs.
const problemsTimeout = time.Second

// includePeers adds the problems that only the other nodes can see. It takes the jobs from the active node,
// because nothing tells how old this node's copy of them is.
func (v *view) includePeers(r *http.Request, own *adminapi.Status) {
	ctx, cancel := context.WithTimeout(r.Context(), problemsTimeout)
	defer cancel()

	others, _ := askPeers[adminapi.Status](v, r.WithContext(ctx)) // The status already reports an unreachable or older peer.
	jobsFrom := own
	for _, peer := range others {
		if peer.Node == own.Active && peer.Role == string(role.Active) {
			own.Monitored, own.AnsweredBy = peer.Monitored, peer.Node
			health.Judge(own, v.denials(), time.Now())
			jobsFrom = peer
		}
	}
	jobstate.MarkNotKnown(own.Monitored, jobsFrom)

	for _, peer := range others {
		health.Include(own, peer)
	}
}

// StatusOf returns an administrator's response to /status, from the node's current status and statistics.
func StatusOf(node Node, status *replication.Status, stats *replication.Stats) *adminapi.Status {
	return (&view{node: node, operator: access.Administrator}).status(status, stats)
}

func (v *view) status(status *replication.Status, stats *replication.Stats) *adminapi.Status {
	limits := v.node.Options()
	waiting, lowerBound := stats.Waiting, status.IsCopy
	if status.Waiting != nil {
		waiting, lowerBound = max(waiting, *status.Waiting), false
	}

	s := &adminapi.Status{
		Source:     sourceOf(status),
		Generation: status.Generation,
		Version:    version.String(), Started: started.UTC().Truncate(time.Millisecond), Uptime: adminapi.Seconds(time.Since(started)),
		Peers: peersOf(status.Peers),
		Held:  stats.Held, Waiting: waiting, WaitingIsLeast: lowerBound, Contended: stats.Contended, LongestWait: adminapi.Seconds(stats.LongestWait),
		Holders: stats.Holders, Connections: stats.Connections, Crowd: v.connectionSummary(), Memory: stats.Memory.Taken,
		Totals: totalsOf(stats),
		Limits: adminapi.Limits{
			MaxLease: adminapi.Seconds(limits.MaxLease), MaxKeys: limits.MaxKeys, MaxWaitersPerKey: limits.MaxWaitersPerKey,
			MaxWaiters: limits.MaxWaiters, MaxConnections: limits.MaxConnections, MaxKeyBytes: limits.MaxKeyBytes,
			Memory: stats.Memory.Limit, MemoryFrom: limits.MemoryFrom,
			Keys: stats.Memory.Keys, KeysLimitedBy: string(stats.Memory.KeysBound),
		},
		NearLimits: v.nearLimits(), TokenEnds: v.tokenExpiries(time.Now()), Operator: v.describeOperator(),
		LimitsReached: limitsReached(stats.Limits, time.Now()), Deadlocks: v.deadlocks(stats.Deadlocks), Monitored: v.monitored(stats.Monitored, time.Now()),
		Guesser: v.guesser(stats), IdlePools: v.idlePools(),
		StorageError: status.StorageError, Journal: journalOf(status.Journal), Doubt: DoubtOf(status.Doubt),
		Replication: status.Replication, Switching: status.Switching, Quorum: quorumOf(status.Quorum),
		Expiries: v.expiries(status.Certificates), Recent: v.incidents(status, stats), AuditError: stats.AuditError,
	}
	if stats.BlockedBy != "" {
		s.Blocked = &adminapi.Blocked{Cause: stats.BlockedBy, Lasted: adminapi.Seconds(stats.BlockedFor)}
	}
	if status.Doubt != nil {
		s.Doubt.Until = endOf(status.Doubt).UTC().Truncate(time.Millisecond)
	}
	health.Judge(s, v.denials(), time.Now())
	return s
}

// endOf returns when a doubt ends by itself, or the zero time if that is unknown.
func endOf(d *replication.Doubt) time.Time {
	waitEnd := time.Now().Add(d.Wait)
	switch {
	case d.Waits() && waitEnd.After(d.Since.Add(d.Lasts)):
		return waitEnd
	case d.Lasts > 0:
		return d.Since.Add(d.Lasts)
	}
	return time.Time{}
}

// incidentCounter is optional for a [Node], like [extendedNode].
type incidentCounter interface {
	RecentIncidents(*replication.Stats, *replication.Status) replication.Incidents
}

var _ incidentCounter = (*replication.Node)(nil)

func (v *view) incidents(status *replication.Status, stats *replication.Stats) adminapi.Incidents {
	node, ok := v.node.(incidentCounter)
	if !ok {
		return adminapi.Incidents{}
	}

	r := node.RecentIncidents(stats, status)
	recent := adminapi.Incidents{
		Conflicts: r.Conflicts, ExpiredWaited: r.ExpiredWaited, Denied: r.Denied, Failovers: r.Failovers, FailedHandoffs: r.FailedHandoffs,
	}
	if r.Failovers > 0 {
		recent.LostChanges = status.Moves.Unreceived
	}
	return recent
}

// guesserShownFor is how long a guesser stays in the status.
const guesserShownFor = time.Hour

func (v *view) guesser(s *replication.Stats) *adminapi.Guesser {
	last := s.LastGuesser
	if last == nil || time.Since(last.Time) > guesserShownFor || !v.seesAll() {
		return nil
	}
	return &adminapi.Guesser{Owner: ownerOf(last.Owner), Time: last.Time.UTC().Truncate(time.Millisecond)}
}

func totalsOf(s *replication.Stats) adminapi.Totals {
	t := adminapi.Totals{
		Granted: s.Granted, Released: s.Released, Forced: s.Forced, Expired: s.Expired, TimedOut: s.TimedOut,
		Waited: adminapi.Seconds(s.Waits.Sum * float64(time.Second)),
	}
	for _, count := range s.Refused {
		t.Refused += count
	}
	return t
}

func peersOf(list []replication.Peer) []adminapi.Peer {
	peers := make([]adminapi.Peer, len(list))
	for i, p := range list {
		peers[i] = adminapi.Peer{
			Address: p.Address, This: p.This, Role: string(p.Role), Linked: p.Linked, Synced: p.Synced,
			HeldOff: adminapi.Seconds(p.HeldOff), Error: p.Trouble, Voter: p.Voter,
			Version: p.Version, Journal: p.Journal, Differences: p.Differences,
			ShutsOutClients: p.ShutsOutClients, Stalled: p.Stalled, OtherMode: p.OtherMode,
		}
		if p.Measured {
			peers[i].Lag, peers[i].LagTime = new(p.Missing), new(adminapi.Seconds(p.Behind))
		}
	}
	return peers
}

// connectionSummary returns nil unless the operator may see all keys.
func (v *view) connectionSummary() *adminapi.ConnectionSummary {
	node, ok := v.node.(extendedNode)
	if !ok || !v.seesAll() {
		return nil
	}
	c := node.ConnSummary()
	return &adminapi.ConnectionSummary{
		WithoutRight: c.Evictable, BusiestNetwork: c.Network, FromNetwork: c.FromNetwork,
		BusiestIdentity: c.Identity, OfIdentity: c.OfIdentity,
	}
}

// tokenExpiries returns the tokens that have expired or expire within two weeks, earliest first.
// The list is empty unless the operator may see all keys.
func (v *view) tokenExpiries(now time.Time) []adminapi.TokenExpiry {
	list := []adminapi.TokenExpiry{}
	if !v.seesAll() {
		return list
	}
	for _, expiry := range v.node.Options().Access.TokenExpiries(time.Time{}, now.Add(replication.TokenNotice)) {
		list = append(list, adminapi.TokenExpiry{Identity: expiry.Identity, Until: expiry.End.UTC(), Ended: !now.Before(expiry.End)})
	}
	return list
}

// describeOperator returns nil for an administrator.
func (v *view) describeOperator() *adminapi.Operator {
	o := v.operator
	if o == access.Administrator {
		return nil
	}
	info := &adminapi.Operator{Name: o.Name, SeesAll: v.seesAll()}
	info.Allow.ForceRelease, info.Allow.Look = splitByRight(o.Grants, access.ForceRelease)
	info.Allow.Handoff = o.Handoff
	if v.readOnly {
		info.Allow.Look, info.Allow.ForceRelease = append(info.Allow.Look, info.Allow.ForceRelease...), []string{}
	}
	info.Deny.Look, info.Deny.ForceRelease = splitByRight(o.Denials, access.Look)
	return info
}

// splitByRight returns the keys of the grants that have a right, and the keys of the other grants.
func splitByRight(grants []access.Grant, right access.Right) (with, without []string) {
	with, without = []string{}, []string{}
	for _, grant := range grants {
		keys := grant.Key
		if grant.Prefix {
			keys += "*"
		}
		if grant.Right&right != 0 {
			with = append(with, keys)
		} else {
			without = append(without, keys)
		}
	}
	return with, without
}
