package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The file begins with magic, which has the version. Every further line is an entry:
//
//	CRC-32C of the JSON, as 8 hex digits | space | JSON
//
// So damage costs only the lines that it hits. A reader skips the fields that it does not know. Times
// are Unix nanoseconds, durations are nanoseconds, and keys are in base64.
const (
	fileName = "history"
	magic    = "caddylock history 1\n"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// entry has one of its fields. Only Periods, Idle and Undone go together, so that an empty list counts too.
type entry struct {
	Record *storedRecord `json:"record,omitempty"`
	// Copy is the record of another node's process. A release without copies must skip it, or it would count
	// the record as its own.
	Copy *storedCopy `json:"copy,omitempty"`
	// Process replaces the earlier entries with the same ID.
	Process *storedProcess `json:"process,omitempty"`
	// Similar updates the counts of earlier records, by their numbers.
	Similar map[uint64]int `json:"similar,omitempty"`
	Point   *storedPoint   `json:"point,omitempty"`
	Waits   *storedWaits   `json:"waits,omitempty"`
	// Periods, Idle, Undone and Mark replace the values from earlier entries.
	Periods []storedPeriod `json:"periods,omitempty"`
	Idle    []storedPeriod `json:"idle,omitempty"`
	Undone  []storedPeriod `json:"undone,omitempty"`
	Mark    *mark          `json:"mark,omitempty"`
}

// mark ends a save. The lines before it have everything up to Time.
type mark struct {
	Time       stamp `json:"time"`
	KnownSince stamp `json:"known_since,omitempty"`
	Thinned    stamp `json:"thinned,omitempty"`
	// Step is the part of the charts' next point that has passed.
	Step *storedPoint `json:"step,omitempty"`
	// More reports whether another page follows. The file never has it.
	More bool `json:"more,omitempty"`
}

type storedProcess struct {
	ID uint64 `json:"id"`
	// Own is only in the file.
	Own   bool   `json:"own,omitempty"`
	Count uint64 `json:"count,omitempty"`
	// Partial is only in a page. It reports whether the description also covers records after Count.
	Partial bool `json:"partial,omitempty"`
	description
}

type storedCopy struct {
	storedRecord
	// Node is repeated in each copy, because a record can outlast the entry of its process.
	Node string `json:"node"`
	// Age is only in a page. It says how long ago the record was made, because the nodes' clocks may differ.
	Age time.Duration `json:"age,omitempty"`
}

func storeCopy(r *Record) *storedCopy {
	return &storedCopy{storedRecord: *storeRecord(r), Node: r.origin.about.Load().Node}
}

// entryOf returns a record as the file has it.
func entryOf(r *Record) *entry {
	if r.origin.own {
		return &entry{Record: storeRecord(r)}
	}
	return &entry{Copy: storeCopy(r)}
}

func appendEntry(dst []byte, e *entry) []byte {
	text, _ := json.Marshal(e) // Its numbers are finite.
	return fmt.Appendf(dst, "%s %s\n", checksum(text), text)
}

func parseEntry(line []byte) (e entry, valid bool) {
	sum, text, _ := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
	valid = string(sum) == checksum(text) && json.Unmarshal(text, &e) == nil
	return e, valid
}

func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(text, castagnoli)) }

// stamp is a time in Unix nanoseconds, or 0 for the zero time.
type stamp int64

func stampOf(t time.Time) stamp {
	if t.IsZero() {
		return 0
	}
	return stamp(t.UnixNano())
}

func (s stamp) time() time.Time {
	if s == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(s))
}

type storedPeriod struct {
	From  stamp  `json:"from"`
	Until stamp  `json:"until,omitempty"`
	Other string `json:"other,omitempty"`
	Cut   bool   `json:"cut,omitempty"`
}

type storedPoint struct {
	Time        stamp         `json:"time"`
	Active      bool          `json:"active,omitempty"`
	Rate        float64       `json:"rate,omitempty"`
	MeanWait    float64       `json:"mean_wait,omitempty"`
	Waiting     int           `json:"waiting,omitempty"`
	LongestWait time.Duration `json:"longest_wait,omitempty"`
}

func storePoint(p Point) *storedPoint {
	return &storedPoint{stampOf(p.Time), p.Active, p.Rate, p.MeanWait, p.Waiting, p.LongestWait}
}

func (p *storedPoint) point() Point {
	return Point{p.Time.time(), p.Active, p.Rate, p.MeanWait, p.Waiting, p.LongestWait}
}

// storedWaits adds to the bucket that Time falls in.
type storedWaits struct {
	Time stamp `json:"time"`
	// Window is the length of the bucket's window, or 0 for both.
	Window time.Duration      `json:"window,omitempty"`
	Keys   []storedContention `json:"keys"`
}

type storedContention struct {
	Key      []byte        `json:"key"`
	Total    time.Duration `json:"total"`
	Longest  time.Duration `json:"longest"`
	Waits    int           `json:"waits"`
	TimedOut int           `json:"timed_out,omitempty"`
}

func storeWaits(at time.Time, window time.Duration, waits summary) *storedWaits {
	stored := &storedWaits{Time: stampOf(at), Window: window}
	for _, c := range waits {
		stored.Keys = append(stored.Keys, storedContention{[]byte(c.Key), c.Total, c.Longest, c.Waits, c.TimedOut})
	}
	return stored
}

func (w *storedWaits) summary() summary {
	waits := make(summary)
	for _, c := range w.Keys {
		waits.of(string(c.Key)).add(&Contention{Total: c.Total, Longest: c.Longest, Waits: c.Waits, TimedOut: c.TimedOut})
	}
	return waits
}

// storedOwner has a client's ID, identity and address, and then its note if it has one. Releases up to 0.5
// skip the note.
type storedOwner []string

func storeOwner(o *lockcore.Owner) *storedOwner {
	if o == nil {
		return nil
	}
	if o.Note != "" {
		return &storedOwner{o.Client, o.Identity, o.Addr, o.Note}
	}
	return &storedOwner{o.Client, o.Identity, o.Addr}
}

func (o *storedOwner) owner() *lockcore.Owner {
	if o == nil {
		return nil
	}
	var fields [4]string
	copy(fields[:], *o)
	return &lockcore.Owner{Client: fields[0], Identity: fields[1], Addr: fields[2], Note: fields[3]}
}

type storedSpan struct {
	Who    storedOwner    `json:"who"`
	Token  uint64         `json:"token,omitempty"`
	Limit  lockcore.Limit `json:"limit,omitempty"`
	Until  stamp          `json:"until"`
	For    time.Duration  `json:"for"`
	End    End            `json:"end,omitempty"`
	Member []byte         `json:"member,omitempty"`
}

func storeSpan(s *Span) storedSpan {
	return storedSpan{Who: *storeOwner(&s.Who), Token: s.Token, Limit: s.Limit, Until: stampOf(s.Until), For: s.For}
}

func storeHolds(holds []Hold) (stored []storedSpan) {
	for _, h := range holds {
		s := storeSpan(&h.Span)
		s.End, s.Member = h.End, []byte(h.Member)
		stored = append(stored, s)
	}
	return stored
}

func restoreHolds(stored []storedSpan) []Hold {
	if len(stored) == 0 {
		return nil
	}
	holds := make([]Hold, len(stored))
	for i, s := range stored {
		holds[i] = Hold{s.span(), s.End, string(s.Member)}
	}
	return holds
}

func (s *storedSpan) span() Span {
	return Span{*s.Who.owner(), s.Token, s.Limit, s.Until.time(), s.For}
}

type storedRecord struct {
	Number uint64 `json:"number"`
	Kind   Kind   `json:"kind"`
	Level  int    `json:"level,omitempty"`
	Key    []byte `json:"key"`
	storedSpan
	Holders     []storedSpan    `json:"holders,omitempty"`
	HolderCount int             `json:"holder_count,omitempty"`
	Behind      *storedOwner    `json:"behind,omitempty"`
	Waiters     int             `json:"waiters,omitempty"`
	KeptFor     time.Duration   `json:"kept_for,omitempty"`
	Outcome     wire.Outcome    `json:"outcome,omitempty"`
	By          string          `json:"by,omitempty"`
	ShortenedBy *storedOwner    `json:"shortened_by,omitempty"`
	Similar     int             `json:"similar,omitempty"`
	Circle      [][]byte        `json:"circle,omitempty"`
	Place       int             `json:"place,omitempty"`
	Pool        *storedPoolWait `json:"pool,omitempty"`
	Cause       string          `json:"cause,omitempty"`
	PoolHolders []storedSpan    `json:"pool_holders,omitempty"`
	Parts       []storedPart    `json:"parts,omitempty"`
	ReleasedBy  *storedOwner    `json:"released_by,omitempty"`
	Interrupted bool            `json:"interrupted,omitempty"`
	// Process and Sequence are 0 in the files of releases up to 0.18.
	Process  uint64 `json:"process,omitempty"`
	Sequence uint64 `json:"sequence,omitempty"`
}

func storeRecord(r *Record) *storedRecord {
	stored := &storedRecord{
		Number: r.Number, Kind: r.Kind, Level: int(r.level), Key: []byte(r.Key), storedSpan: storeSpan(&r.Span),
		Holders: storeHolds(r.Holders), PoolHolders: storeHolds(r.PoolHolders),
		HolderCount: r.HolderCount, Behind: storeOwner(r.Behind), Waiters: r.Waiters, KeptFor: r.KeptFor,
		Outcome: r.Outcome, By: r.By, ShortenedBy: storeOwner(r.ShortenedBy), Similar: r.Similar(),
		Cause: r.Cause, Place: r.place, Pool: storePoolWait(r.pool),
		ReleasedBy: storeOwner(r.ReleasedBy), Interrupted: r.interrupted, Sequence: r.sequence,
	}
	if r.origin != nil {
		stored.Process = r.origin.id
	}
	for _, p := range r.Parts {
		stored.Parts = append(stored.Parts, storedPart{p.From, p.Until, p.Reason, storeBlocker(p.Ahead)})
	}
	for _, key := range r.circle {
		stored.Circle = append(stored.Circle, []byte(key))
	}
	return stored
}

// known reports whether this release has the record's kind and level.
func (s *storedRecord) known() bool { return s.Kind < kinds && s.Level >= 0 && s.Level < levels }

// record returns the record without its origin.
func (s *storedRecord) record() *Record {
	r := &Record{
		Number: s.Number, Kind: s.Kind, Key: string(s.Key), Span: s.span(),
		Holders: restoreHolds(s.Holders), PoolHolders: restoreHolds(s.PoolHolders),
		HolderCount: s.HolderCount, Behind: s.Behind.owner(), Waiters: s.Waiters, KeptFor: s.KeptFor,
		Outcome: s.Outcome, By: s.By, Cause: s.Cause, ShortenedBy: s.ShortenedBy.owner(), place: s.Place, pool: s.Pool.wait(),
		ReleasedBy: s.ReleasedBy.owner(), interrupted: s.Interrupted,
		level: uint8(s.Level), sequence: s.Sequence, //nolint:gosec // callers check that it is known
	}
	r.restoreSimilar(s.Similar)
	for _, p := range s.Parts {
		r.Parts = append(r.Parts, Part{spans.Span{From: p.From, Until: p.Until}, p.Reason, p.Ahead.blocker()})
	}
	for _, key := range s.Circle {
		r.circle = append(r.circle, string(key))
	}
	return r
}

// restoreSimilar raises the count of a record that no reader has yet.
func (r *Record) restoreSimilar(count int) {
	if count > r.Similar() {
		r.similar = new(atomic.Int64)
		r.similar.Store(int64(count))
	}
}
