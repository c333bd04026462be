package past

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// TimeOf returns a time as the admin API reports it.
func TimeOf(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// OwnerOf converts a client.
func OwnerOf(o lockcore.Owner) adminapi.Owner {
	return adminapi.Owner{Client: o.Client, Identity: o.Identity, Address: o.Addr, ClientName: wire.ClientName(o.Client), Note: o.Note}
}

func sharingOf(limit lockcore.Limit) (s adminapi.Sharing) {
	s.Kind, s.MaxHolders = replication.KindOf(limit)
	return s
}

// limitOf returns how many holders a lock of this kind tolerates.
func limitOf(s adminapi.Sharing) uint32 {
	if s.Kind == adminapi.KindShared {
		return uint32(lockcore.Unlimited)
	}
	return max(1, s.MaxHolders)
}

// CoverageOf converts the coverage of one node.
func CoverageOf(c replication.Coverage, now time.Time) adminapi.Coverage {
	coverage := adminapi.Coverage{
		Now: TimeOf(now), Started: TimeOf(c.Started), KnownSince: TimeOf(c.KnownSince), Periods: []adminapi.Period{},
	}
	for _, p := range c.Periods {
		coverage.Periods = append(coverage.Periods, adminapi.Period{From: TimeOf(p.From), Until: TimeOf(p.Until), This: p.Other == "", Node: p.Other, Cut: p.Cut})
	}
	for _, p := range c.Idle {
		coverage.Idle = append(coverage.Idle, adminapi.Period{From: TimeOf(p.From), Until: TimeOf(p.Until), This: true, Cut: p.Cut})
	}
	return coverage
}

// CopiesOf converts the coverage of copied records.
func CopiesOf(copies []replication.CopiedCoverage) (all []adminapi.Copied) {
	for _, c := range copies {
		all = append(all, adminapi.Copied{Node: c.Node, Coverage: CoverageOf(c.Coverage, c.Until)})
	}
	return all
}

// RecordOf converts a record, without its causes and its blocker. It leaves out the clients of the other keys
// that may rejects.
func RecordOf(r *replication.Record, may func(key []byte) bool) adminapi.Record {
	record := adminapi.Record{
		ID: r.Number, Event: r.Kind.Event(), Outcome: r.Kind.Outcome(), Key: adminapi.KeyOf(r.Key),
		Result: r.Outcome.Result(), ExitCode: r.Outcome.ExitCode(), Cause: r.Cause, Unconfirmed: r.Unconfirmed,
		Who: OwnerOf(r.Who), Machine: r.Machine(), Token: r.Token, Sharing: sharingOf(r.Limit),
		From: TimeOf(r.From()), Until: TimeOf(r.Until), For: adminapi.Seconds(r.For), Parts: partsOf(r, may),
		HolderCount: r.HolderCount, Similar: r.Similar(), Waiters: r.Waiters, KeptFor: adminapi.Seconds(r.KeptFor), By: r.By,
	}
	if r.Behind != nil {
		record.Behind = new(OwnerOf(*r.Behind))
	}
	if r.ShortenedBy != nil {
		record.ShortenedBy = new(OwnerOf(*r.ShortenedBy))
	}
	if r.ReleasedBy != nil {
		record.ReleasedBy = new(OwnerOf(*r.ReleasedBy))
	}
	if w := r.Wait().Wants; w.Key != "" && may([]byte(w.Key)) {
		record.Wants = &adminapi.Wants{Key: adminapi.KeyOf(w.Key), Take: w.Take, Text: w.String()}
	}

	for _, h := range slices.Concat(r.Holders, r.PoolHolders) {
		hold := adminapi.PastHold{
			Holder: OwnerOf(h.Who), Machine: h.Machine(), Token: h.Token, Sharing: sharingOf(h.Limit),
			From: TimeOf(h.From()), Until: TimeOf(h.Until), End: string(h.End),
		}
		if h.Member == "" {
			record.Holders = append(record.Holders, hold)
		} else if may([]byte(h.Member)) {
			hold.Member = new(adminapi.KeyOf(h.Member))
			record.PoolHolders = append(record.PoolHolders, hold)
		}
	}
	return record
}

func partsOf(r *replication.Record, may func(key []byte) bool) (parts []adminapi.Part) {
	for _, p := range r.Parts {
		part := adminapi.Part{Reason: p.Reason}
		part.From, part.Until = TimeOf(r.From().Add(p.From)), TimeOf(r.From().Add(p.Until))
		if b := p.Ahead; b != nil && may([]byte(b.Claim.Key)) {
			part.Who = new(OwnerOf(b.Who))
			part.Wants = &adminapi.Wants{Key: adminapi.KeyOf(b.Claim.Key), Take: b.Claim.Take, Text: b.Claim.String()}
			if r.Limit.Shared() && !b.Claim.Limit.Shared() {
				part.Wants.Text += " exclusively"
			}
		}
		parts = append(parts, part)
	}
	return parts
}
