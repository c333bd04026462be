package oplog

import (
	"encoding/json"
	"fmt"
	"math"
)

// Kind is the first byte of a frame.
type Kind byte

// The kinds of frames. Control messages are JSON, so that nodes of different
// releases understand what they both know; entries and snapshots are binary.
const (
	// Control: a message about roles.
	Control Kind = 'C'
	// Join: send me the entries after my position, and what I lack before them.
	Join Kind = 'J'
	// Begin: a copy begins.
	Begin Kind = 'B'
	// Entries: a run of the log.
	Entries Kind = 'E'
	// Snapshot: a part of what a shard holds.
	Snapshot Kind = 'S'
	// Ack: how far I have got.
	Ack Kind = 'A'
	// Grants: what I granted while I was active, too.
	Grants Kind = 'G'
	// End: a copy that was fetched is whole.
	End Kind = 'Z'
)

// JoinFrame asks for a copy.
type JoinFrame struct {
	// ID is repeated by the answer.
	ID uint64
	// Generation is the one the sender follows, or that of the copy to fetch.
	Generation uint64
	Position   Position
	// Fetch: only what there is now, not what comes.
	Fetch bool
}

// EntriesFrame is a run of entries, the first one numbered First.
type EntriesFrame struct {
	Generation, First uint64
	Raw               []byte
}

// SnapshotFrame is a part of a shard at a number of the log.
type SnapshotFrame struct {
	Generation, Index uint64
	Shard             int
	// Begins and Ends: the first part, the last part.
	First, Last bool
	Records     []byte
}

// AckFrame says how far a standby has got. Complete: it has every shard.
type AckFrame struct {
	Generation, Index uint64
	Complete          bool
}

// EndFrame ends a fetched copy.
type EndFrame struct{ Position Position }

// AppendControl appends a control message.
func AppendControl(buf []byte, message any) []byte {
	text, err := json.Marshal(message)
	if err != nil {
		panic(fmt.Sprintf("stream: a message that is no JSON: %v", err))
	}
	return append(append(buf, byte(Control)), text...)
}

// maxControl is more than the length of the longest control message, one with three lists
// of all nodes. What is in them can get into logs.
const maxControl = 64 << 10

// ReadControl decodes what follows the kind.
func ReadControl(body []byte, into any) error {
	if len(body) > maxControl {
		return fmt.Errorf("%w: a control message of %d bytes", ErrMalformed, len(body))
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil
}

func appendPosition(buf []byte, p Position) []byte {
	buf = appendUint(appendUint(appendUint(buf, p.Generation), p.Index), p.LogID)
	return appendUint(appendUint(buf, p.SyncingGeneration), uint64(p.SyncedShards))
}

func (r *reader) position() Position {
	return Position{
		Generation: r.uint(MaxGeneration), Index: r.uint(math.MaxUint64), LogID: r.uint(math.MaxUint64),
		SyncingGeneration: r.uint(MaxGeneration), SyncedShards: int(r.uint(math.MaxInt32)),
	}
}

// AppendJoin appends the frame.
func AppendJoin(buf []byte, f JoinFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Join)), f.ID), f.Generation)
	return append(appendPosition(buf, f.Position), flag(f.Fetch))
}

// ReadJoin decodes what follows the kind.
func ReadJoin(body []byte) (f JoinFrame, err error) {
	r := reader{rest: body}
	f = JoinFrame{
		ID: r.uint(math.MaxUint64), Generation: r.uint(MaxGeneration), Position: r.position(), Fetch: r.byte() == 1,
	}
	return f, r.end()
}

// AppendAck appends the frame.
func AppendAck(buf []byte, f AckFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Ack)), f.Generation), f.Index)
	return append(buf, flag(f.Complete))
}

// ReadAck decodes what follows the kind.
func ReadAck(body []byte) (f AckFrame, err error) {
	r := reader{rest: body}
	f = AckFrame{Generation: r.uint(MaxGeneration), Index: r.uint(math.MaxUint64), Complete: r.byte() == 1}
	return f, r.end()
}

// AppendEnd appends the frame.
func AppendEnd(buf []byte, f EndFrame) []byte {
	return appendPosition(append(buf, byte(End)), f.Position)
}

// ReadEnd decodes what follows the kind.
func ReadEnd(body []byte) (f EndFrame, err error) {
	r := reader{rest: body}
	f = EndFrame{Position: r.position()}
	return f, r.end()
}

// AppendEntriesHead appends the beginning of the frame; entries follow.
func AppendEntriesHead(buf []byte, generation, first uint64) []byte {
	return appendUint(appendUint(append(buf, byte(Entries)), generation), first)
}

// ReadEntries decodes what follows the kind.
func ReadEntries(body []byte) (f EntriesFrame, err error) {
	r := reader{rest: body}
	f = EntriesFrame{Generation: r.uint(MaxGeneration), First: r.uint(math.MaxUint64)}
	f.Raw = r.rest
	return f, r.err
}

// AppendSnapshotHead appends the beginning of the frame; records follow.
func AppendSnapshotHead(buf []byte, f *SnapshotFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Snapshot)), f.Generation), f.Index)
	return append(appendUint(buf, uint64(f.Shard)), flag(f.First)|flag(f.Last)<<1)
}

// ReadSnapshot decodes what follows the kind.
func ReadSnapshot(body []byte, shards int) (f SnapshotFrame, err error) {
	r := reader{rest: body}
	f = SnapshotFrame{Generation: r.uint(MaxGeneration), Index: r.uint(math.MaxUint64)}
	f.Shard = int(r.uint(uint64(shards - 1)))
	flags := r.byte()
	f.First, f.Last = flags&1 != 0, flags&2 != 0
	f.Records = r.rest
	return f, r.err
}

func flag(on bool) byte {
	if on {
		return 1
	}
	return 0
}

func (r *reader) end() error {
	if r.err == nil && len(r.rest) > 0 {
		r.fail("bytes after its end")
	}
	return r.err
}

// BeginFrame is the first of a copy, in answer to the JoinFrame of the same ID: what
// follows begins after the entry Number of the log of the Reign.
// Resume: the receiver's copy is complete up to there, so no snapshots come.
// Prompt: every entry is to be acknowledged at once.
type BeginFrame struct {
	ID                       uint64
	Generation, Index, LogID uint64
	Resume, AckEachFrame     bool
}

// AppendBegin appends the frame.
func AppendBegin(buf []byte, f BeginFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Begin)), f.ID), f.Generation)
	buf = appendUint(appendUint(buf, f.Index), f.LogID)
	return append(buf, flag(f.Resume)|flag(f.AckEachFrame)<<1)
}

// ReadBegin decodes what follows the kind.
func ReadBegin(body []byte) (f BeginFrame, err error) {
	r := reader{rest: body}
	f = BeginFrame{
		ID: r.uint(math.MaxUint64), Generation: r.uint(MaxGeneration),
		Index: r.uint(math.MaxUint64), LogID: r.uint(math.MaxUint64),
	}
	flags := r.byte()
	f.Resume, f.AckEachFrame = flags&1 != 0, flags&2 != 0
	return f, r.end()
}
