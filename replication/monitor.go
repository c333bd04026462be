package replication

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/time/rate"
)

// MonitoredKey is a key of [Options.Monitor], or one that a client has declared.
type MonitoredKey struct {
	Key string
	// Interval is the longest expected time between two grants, or 0.
	Interval time.Duration
	// LastGrant is the start of the last run, on any node. It is zero if there was none after Since, when
	// the first node began to monitor the key.
	LastGrant, Since time.Time
	// LastSuccess is the end of the last run that reported a success, or zero.
	LastSuccess time.Time
	// LastFailure is zero unless the job is failing. ExitCode is that run's, or 0.
	LastFailure time.Time
	ExitCode    int
	// Result says how the last run ended: "ok", "failed", "expired", or "" if that is unknown. A run
	// with an unknown outcome does not replace "failed".
	Result string
	// Declared reports whether only a client names the key, and not the options.
	Declared bool
	// DeclaredBy is the identity of the last client that declared the job, and DeclaredAt says when. Both are
	// zero unless Declared is set and that client has a name in the access rules.
	DeclaredBy string
	DeclaredAt time.Time
}

// Failing reports whether Result is "failed" or "expired".
func (k *MonitoredKey) Failing() bool { return !k.LastFailure.IsZero() }

// monitoredKeys returns the keys in byte order, or none before the node has read the stored grants.
func (n *Node) monitoredKeys() (keys []MonitoredKey) {
	if !n.started.Load() {
		return nil
	}
	n.shards.CollectGrants()
	o := n.env.Options()
	intervals := n.shards.LastGrants.Declared(o.Access)
	maps.Copy(intervals, o.Monitor.Intervals())
	for _, key := range slices.Sorted(maps.Keys(intervals)) {
		last := n.shards.LastGrants.Of(key)
		k := MonitoredKey{Key: key, Interval: intervals[key], Since: time.UnixMilli(last.Since).UTC(), Result: last.End.Result()}
		_, isConfigured := o.Monitor.Intervals()[key]
		k.Declared = !isConfigured
		if k.Declared && last.Job.By != "" {
			k.DeclaredBy, k.DeclaredAt = last.Job.By, time.UnixMilli(last.Job.Time).UTC()
		}
		if run := last.LastRun(); run.Token != 0 {
			k.LastGrant = time.UnixMilli(run.Time).UTC()
		}
		if last.Success != 0 {
			k.LastSuccess = time.UnixMilli(last.Success).UTC()
		}
		if last.IsFailing() {
			k.LastFailure = time.UnixMilli(last.End.Time).UTC()
			k.ExitCode = last.End.Outcome.ExitCode()
		}
		if last.HasBegun() { // A reload may be adding the key, or a client retiring it.
			keys = append(keys, k)
		}
	}
	return keys
}

// A node spreads this many changes of alerts at once. After that it spreads all new ones together, once per
// alertInterval, so that a flapping job cannot keep the disk and the peers busy.
const (
	alertBurst    = 10
	alertInterval = time.Second
)

// spreadAlerts stores and sends each change that raises or ends a job's alert, so that a crash does not undo it.
func (n *Node) spreadAlerts() {
	limit := rate.NewLimiter(rate.Every(alertInterval), alertBurst)
	for limit.Wait(n.env.Context) == nil {
		select {
		case <-n.env.Context.Done():
		case <-n.shards.LastGrants.Alerting:
			n.shards.LastGrants.RequestStore()
			n.engine().SendHeartbeats()
		}
	}
}

func (n *Node) saveLastGrants(ctx context.Context) {
	if n.started.Load() {
		n.shards.CollectGrants()
		n.store.SyncLastGrants(ctx)
	}
}
