package shards

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/jobs"
	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

const (
	// maxRetired is how many retirements of one identity a node remembers. A node that has missed more than
	// that brings the oldest jobs back.
	maxRetired = 5 * jobs.MaxPerIdentity
	// never is the [jobstate.Runs.Since] of a retired job. It changes nothing in a merge, in any release.
	never = math.MaxInt64
	// maxStarting is how many holders of a shared key a declaration searches for its client.
	maxStarting = 64
)

// Declaration is a client's latest word about a job. A retired job keeps its entry, so that a node that has
// missed the retirement cannot bring the job back.
type Declaration struct {
	// Key and Interval are zero if the job is retired.
	Key      string       `json:"K,omitempty"`
	Interval wire.Monitor `json:"I,omitempty"`
	// By is the client's identity.
	By string `json:"B,omitempty"`
	// Time orders the declarations of a key. It is in Unix milliseconds, but always after the declaration that
	// it replaces, because clocks differ. Retired is the Time of the last retirement, or 0.
	Time    int64 `json:"G"`
	Retired int64 `json:"R,omitempty"`
}

func (d Declaration) isLive() bool { return d.Interval != 0 }

// continues reports whether the job has not been retired since an earlier declaration. Only then do the runs
// under that one count.
func (d Declaration) continues(earlier Declaration) bool {
	return d.Retired == 0 || d.Retired < earlier.Time
}

// isInForce reports whether the job is live, and its client has not been removed. A job that has only lost its
// right stays in force, because it has stopped running. A removal only hides a job, so a mistake in the rules,
// or a node that gets them late, deletes no alert.
func (d Declaration) isInForce(rules *access.Rules) bool {
	return d.isLive() && (rules == nil || d.By == "" || rules.Knows(d.By))
}

// BelongsTo reports whether a named client may retire the job without a right to its key. It may if it has
// declared the job. An anonymous job that the rules let no client run belongs to all, or none could retire it.
func (d Declaration) BelongsTo(identity string, rules *access.Rules) bool {
	if d.By != "" || !d.isLive() {
		return d.By == identity
	}
	mayRun := func(name string) bool {
		return rules.Decide(name, access.Acquire|access.AcquireShared, []byte(d.Key)).Allowed
	}
	return !mayRun("") && !slices.ContainsFunc(rules.Names(), mayRun)
}

// laterDeclaration gives the same result on every node. A retirement wins a tie.
func laterDeclaration(a, b Declaration) Declaration {
	later := b
	if cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(b.Interval, a.Interval), cmp.Compare(a.By, b.By)) > 0 {
		later = a
	}
	later.Retired = max(a.Retired, b.Retired)
	return later
}

// Declared returns the intervals of the declared jobs that are in force, by their keys. rules may be nil.
func (g *LastGrants) Declared(rules *access.Rules) map[string]time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	intervals := make(map[string]time.Duration)
	for _, entry := range g.known {
		if entry.Job.isInForce(rules) {
			intervals[entry.Job.Key] = entry.Job.Interval.Interval()
		}
	}
	return intervals
}

// Declare declares or retires the job of a key for a client. It returns the version of LastGrants that has
// the change, or 0 if the job stays as it was. The caller holds the mutex, and the table may decide.
func (s *Shard) Declare(r *wire.Request, client, identity string) (version uint64, refusal wire.Code) {
	g, now := &s.set.LastGrants, s.set.env.Wall()
	key, interval := r.Key, r.Monitor
	if interval == wire.MonitorOff {
		version, refusal = g.retire(string(key), identity, now)
	} else {
		version, refusal = g.declare(Declaration{Key: string(key), Interval: interval, By: identity}, now)
	}

	wasMonitored := s.Monitors(key)
	s.updateMonitored(string(key))
	if !wasMonitored { // The grant that precedes a declaration is the job's first run.
		s.Table.MonitorHolder(key)
	}
	g.Collect(s.Table, s.Time(), now)
	if interval != wire.MonitorOff {
		s.noteStart(r, client, now)
	}

	if version != 0 { // The storage may already have taken the declaration, without that run.
		version = g.RequestStore()
	}
	return version, refusal
}

// noteStart notes whether a job has started, if the client that declares it holds its key.
func (s *Shard) noteStart(r *wire.Request, client string, now time.Time) {
	s.set.LastGrants.Update(string(r.Key), func(runs *jobstate.Runs) {
		for _, h := range s.Table.HoldersAfter(s.Time(), r.Key, runs.Started.Token, maxStarting) {
			switch {
			case h.Owner.Client != client:
			case r.Outcome == wire.OutcomeUnstarted:
				runs.NoteUnstarted(h.Token, h.Limit.Shared())
			default:
				runs.NoteStart(jobstate.Grant{Token: h.Token, Time: now.UnixMilli()})
			}
		}
	})
}

// RequestStore asks for the current version to be stored at once, and returns it.
func (g *LastGrants) RequestStore() (version uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	signal(g.Urgent)
	return g.version
}

func (g *LastGrants) declare(job Declaration, now time.Time) (version uint64, refusal wire.Code) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := digest(job.Key)
	earlier := g.known[id].Job
	isOwn := earlier.isLive() && earlier.By == job.By
	if !isOwn && g.countJobs(job.By) >= jobs.MaxPerIdentity {
		if g.configured[id] != "" {
			return 0, "" // The key is monitored anyway.
		}
		return 0, wire.CodeTooManyJobs
	}

	// A repetition gets a new time too, so that it wins over an earlier change that this node has missed.
	job.Time = max(now.UnixMilli(), earlier.Time+1)
	g.mergeEntry(id, newEntry(now.UnixMilli(), job))
	if job.Interval == earlier.Interval {
		return 0, ""
	}
	return g.version, ""
}

func (g *LastGrants) retire(key, identity string, now time.Time) (version uint64, refusal wire.Code) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := digest(key)
	earlier := g.known[id].Job
	switch {
	case g.configured[id] != "":
		return 0, wire.CodeConfigured
	case earlier == Declaration{}:
		return 0, wire.CodeNotDeclared
	}

	at := max(now.UnixMilli(), earlier.Time+1)
	g.mergeEntry(id, newEntry(never, Declaration{By: identity, Time: at, Retired: at}))
	if !earlier.isLive() {
		return 0, ""
	}
	return g.version, ""
}

// countJobs counts an identity's live jobs. The caller holds mu.
func (g *LastGrants) countJobs(identity string) (count int) {
	for _, entry := range g.known {
		if entry.Job.By == identity && entry.Job.isLive() {
			count++
		}
	}
	return count
}

// PruneRetired forgets the oldest retirements of each identity that has more than maxRetired.
func (g *LastGrants) PruneRetired() {
	g.mu.Lock()
	defer g.mu.Unlock()
	byIdentity := make(map[string][]string)
	for id, entry := range g.known {
		if !g.monitors(id) {
			byIdentity[entry.Job.By] = append(byIdentity[entry.Job.By], id)
		}
	}

	newestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(g.known[b].Job.Time, g.known[a].Job.Time), cmp.Compare(a, b))
	}
	for _, ids := range byIdentity {
		if len(ids) > maxRetired {
			slices.SortFunc(ids, newestFirst)
			for _, id := range ids[maxRetired:] {
				g.forget(id)
			}
		}
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
