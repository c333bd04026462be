package logline

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const (
	// interval is how often a client regains one line per event, and how often summaries are
	// logged.
	interval = time.Minute
	// defaultAllowance is the default of Budget.Allowance.
	defaultAllowance = 10
	// maxLines bounds a group's lines per interval. The second half is reserved for the first line
	// of new clients, so that constantly noisy clients cannot hide them.
	maxLines = 120
	// maxSummaries is how many clients of a group get a summary of their own.
	maxSummaries = 20
	// maxIdleIntervals is how long a client that causes no lines keeps its account.
	maxIdleIntervals = 10
	// maxAccounts bounds the accounts of a group.
	maxAccounts = 10_000
)

// Budget limits the log lines that clients cause, both in total and per [Client], event and reason.
// It reads the fields event, reason, identity, and client_addr or remote. It counts suppressed
// lines and logs a summary at the end of each minute.
//
// A Budget tracks at most 20,000 clients and is safe for concurrent use.
type Budget struct {
	// Clock returns the time on a monotonic clock.
	Clock func() time.Duration
	// AfterFunc calls f after d. If it is nil, summaries wait for the next line.
	AfterFunc func(d time.Duration, f func())
	// Allowance is how many lines of one event a client may cause in a burst. The client regains
	// one line each minute. The default is 10.
	Allowance int
	// Summarize logs a summary. The default logs the event client-lines-left-out.
	Summarize func(log *zap.Logger, s Suppressed)

	mu sync.Mutex
	// intervalStart is valid only while there are accounts.
	intervalStart time.Duration
	// Clients with and without an identity have separate limits.
	anonymous, named group
}

// NewBudget returns a Budget that uses the real clock.
func NewBudget() *Budget {
	origin := time.Now()
	return &Budget{
		Clock:     func() time.Duration { return time.Since(origin) },
		AfterFunc: func(d time.Duration, f func()) { time.AfterFunc(d, f) },
	}
}

// Suppressed summarizes the lines that a Budget has dropped.
type Suppressed struct {
	// Identity and Addr identify the client, unless the summary covers many clients.
	Identity, Addr string
	Lines          int
	Events         []string

	oneClient bool
	// warns reports whether one of the lines was a warning or worse.
	warns bool
	// core and logger are the destination of the last suppressed line.
	core   zapcore.Core
	logger string
}

func (s *Suppressed) add(event string, source *Suppressed) {
	s.Lines++
	s.warns = s.warns || source.warns
	s.core, s.logger = source.core, source.logger
	if !slices.Contains(s.Events, event) {
		s.Events = append(s.Events, event)
	}
}

func (s *Suppressed) merge(other *Suppressed) {
	lines := s.Lines + other.Lines
	for _, event := range other.Events {
		s.add(event, other)
	}
	s.Lines = lines
}

// group is a set of clients that share maxLines.
type group struct {
	lines    int
	accounts map[string]*account
	// others counts the suppressed lines of clients without an account.
	others Suppressed
}

// account tracks a client that has recently caused a line.
type account struct {
	// spent is how much of its allowance each event has used.
	spent      map[string]int
	suppressed Suppressed
	// idleIntervals counts the intervals since the client last caused a line.
	idleIntervals int
}

// Logger returns a logger whose lines are subject to the budget.
func (b *Budget) Logger(log *zap.Logger) *zap.Logger {
	return Wrap(log, func(core zapcore.Core, entry zapcore.Entry, fields []zapcore.Field) error {
		if b.allows(&Suppressed{core: core, logger: entry.LoggerName, warns: entry.Level >= zap.WarnLevel}, fields) {
			return Write(core, entry, fields)
		}
		return nil
	})
}

// allows counts a line and reports whether to write it.
func (b *Budget) allows(source *Suppressed, fields []zapcore.Field) bool {
	var event, reason string
	for i := range fields {
		switch fields[i].Key {
		case "event":
			event = fields[i].String
		case "reason":
			reason = " " + fields[i].String
		case "identity":
			source.Identity = fields[i].String
		case "client_addr", "remote":
			source.Addr = fields[i].String
		}
	}
	b.mu.Lock()
	summaries := b.advance()
	g := &b.anonymous
	if source.Identity != "" {
		g = &b.named
	}
	allowed := g.allows(event+reason, source, cmp.Or(b.Allowance, defaultAllowance))
	b.mu.Unlock()
	b.summarize(summaries)
	return allowed
}

func (g *group) allows(event string, source *Suppressed, allowance int) bool {
	client := Client(source.Identity, source.Addr)
	a := g.accounts[client]
	switch {
	case a == nil && g.lines >= maxLines:
		g.others.add(event, source)
		return false
	case a == nil:
		a = g.open(client)
	case a.spent[event] >= allowance, g.lines >= maxLines/2:
		a.suppressed.Identity, a.suppressed.Addr, a.suppressed.oneClient = source.Identity, source.Addr, true
		a.suppressed.add(event, source)
		a.idleIntervals = 0
		return false
	}
	a.idleIntervals = 0
	a.spent[event]++
	g.lines++
	return true
}

func (g *group) open(client string) *account {
	if g.accounts == nil {
		g.accounts = make(map[string]*account)
	}
	if len(g.accounts) >= maxAccounts {
		for other := range g.accounts {
			g.others.merge(&g.accounts[other].suppressed)
			delete(g.accounts, other)
			break
		}
	}
	a := &account{spent: make(map[string]int, 1)}
	g.accounts[client] = a
	return a
}

// advance starts a new interval if none is running or the current one is over. It returns the
// summaries to log. The caller holds mu.
func (b *Budget) advance() (summaries []Suppressed) {
	now := b.Clock()
	passed := int((now - b.intervalStart) / interval)
	switch {
	case b.idle():
		b.intervalStart = now
	case passed == 0:
		return nil
	default:
		b.intervalStart += time.Duration(passed) * interval
		summaries = append(b.named.advance(passed), b.anonymous.advance(passed)...)
		if b.idle() {
			return summaries
		}
	}
	if b.AfterFunc != nil {
		b.AfterFunc(b.intervalStart+interval-now, b.onTimer)
	}
	return summaries
}

// idle reports whether there are no accounts, and so no running interval. The caller holds mu.
func (b *Budget) idle() bool { return len(b.anonymous.accounts)+len(b.named.accounts) == 0 }

// onTimer runs when an interval may be over.
func (b *Budget) onTimer() {
	b.mu.Lock()
	var summaries []Suppressed
	if !b.idle() {
		summaries = b.advance()
	}
	b.mu.Unlock()
	b.summarize(summaries)
}

// advance refunds each client one line per event and passed interval, and deletes idle accounts.
func (g *group) advance(passed int) (summaries []Suppressed) {
	summaries = g.takeSummaries()
	g.lines = 0
	maps.DeleteFunc(g.accounts, func(_ string, a *account) bool {
		for event := range a.spent {
			a.spent[event] -= passed
		}
		maps.DeleteFunc(a.spent, func(_ string, spent int) bool { return spent <= 0 })
		a.idleIntervals += passed
		return a.idleIntervals > maxIdleIntervals
	})
	return summaries
}

// takeSummaries returns one summary for each of the noisiest clients and one for all others, and
// resets the counts.
func (g *group) takeSummaries() (summaries []Suppressed) {
	for _, a := range g.accounts {
		if a.suppressed.Lines > 0 {
			summaries = append(summaries, a.suppressed)
			a.suppressed = Suppressed{}
		}
	}
	slices.SortFunc(summaries, func(a, b Suppressed) int {
		return cmp.Or(cmp.Compare(b.Lines, a.Lines), cmp.Compare(a.Identity, b.Identity), cmp.Compare(a.Addr, b.Addr))
	})
	others := g.others
	g.others = Suppressed{}
	for i := maxSummaries; i < len(summaries); i++ {
		others.merge(&summaries[i])
	}
	summaries = summaries[:min(len(summaries), maxSummaries)]
	if others.Lines > 0 {
		summaries = append(summaries, others)
	}
	return summaries
}

// Flush logs the pending summaries. Call it before the logger is replaced.
func (b *Budget) Flush() {
	b.mu.Lock()
	summaries := append(b.named.takeSummaries(), b.anonymous.takeSummaries()...)
	b.mu.Unlock()
	b.summarize(summaries)
}

func (b *Budget) summarize(summaries []Suppressed) {
	for _, s := range summaries {
		slices.Sort(s.Events)
		log := zap.New(s.core).Named(s.logger)
		if b.Summarize != nil {
			b.Summarize(log, s)
			continue
		}
		logSummary(log, s)
	}
}

// logSummary warns only of suppressed warnings, because a dozen scheduled jobs of one team exceed its allowance.
func logSummary(log *zap.Logger, s Suppressed) {
	lines, events := zap.Int("lines", s.Lines), zap.Strings("events", s.Events)
	identity, addr := zap.String("identity", s.Identity), zap.String("client_addr", s.Addr)
	switch {
	case s.oneClient && s.warns:
		log.Warn("suppressed log lines about a client", zap.String("event", "client-lines-left-out"), lines, events, identity, addr)
	case s.oneClient:
		log.Info("suppressed log lines about a client", zap.String("event", "client-lines-left-out"), lines, events, identity, addr)
	case s.warns:
		log.Warn("suppressed log lines about many clients", zap.String("event", "client-lines-left-out"), lines, events)
	default:
		log.Info("suppressed log lines about many clients", zap.String("event", "client-lines-left-out"), lines, events)
	}
}
