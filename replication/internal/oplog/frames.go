package oplog

import (
	"encoding/json"
	"fmt"
	"math"
)

// Kind is the first byte of a frame.
type Kind byte

// The kinds of frames. Control messages are JSON, so that a node can ignore fields from a later
// release. The others are binary.
const (
	// Control carries a message about roles, such as a heartbeat.
	Control Kind = 'C'
	// Join asks for everything that the sender's copy lacks.
	Join Kind = 'J'
	// Begin answers Join and starts the stream.
	Begin Kind = 'B'
	// Entries carries consecutive log entries.
	Entries Kind = 'E'
	// Snapshot carries a chunk of one shard's snapshot.
	Snapshot Kind = 'S'
	// Ack reports a standby's progress.
	Ack Kind = 'A'
	// Grants carries records of the locks that the sender granted while two nodes were active.
	Grants Kind = 'G'
	// End completes a fetched copy.
	End Kind = 'Z'
)

// JoinFrame asks for a copy.
type JoinFrame struct {
	// ID is repeated in the BeginFrame.
	ID uint64
	// Generation is the generation that the sender follows or wants to fetch.
	Generation uint64
	Position   Position
	// Fetch asks for the current content only, without later entries.
	Fetch bool
}

// BeginFrame answers the JoinFrame with the same ID. The stream starts after Index in the log
// LogID.
type BeginFrame struct {
	ID                       uint64
	Generation, Index, LogID uint64
	// Resume means that the receiver's copy is complete up to Index, so no snapshots follow.
	Resume bool
	// AckEachFrame asks the receiver to acknowledge every frame at once.
	AckEachFrame bool
}

// EntriesFrame holds consecutive encoded entries, starting at index First.
type EntriesFrame struct {
	Generation, First uint64
	Raw               []byte
}

// SnapshotFrame is a chunk of a shard's snapshot at Index.
type SnapshotFrame struct {
	Generation, Index uint64
	Shard             int
	// First and Last mark the first and the last chunk of the shard.
	First, Last bool
	Records     []byte
}

// AckFrame acknowledges all entries up to Index. Complete reports whether the standby has every
// shard.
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
		panic(fmt.Sprintf("oplog: encoding a control message: %v", err))
	}
	return append(append(buf, byte(Control)), text...)
}

// maxControl limits control messages, because their content can end up in logs. The longest valid
// one, which has three lists of all nodes, is shorter.
const maxControl = 64 << 10

// ReadControl decodes the body of a Control frame.
func ReadControl(body []byte, into any) error {
	if len(body) > maxControl {
		return fmt.Errorf("%w: control message of %d bytes is too long", ErrMalformed, len(body))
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

func (r *decoder) position() Position {
	return Position{
		Generation: r.uint(MaxGeneration), Index: r.uint(math.MaxUint64), LogID: r.uint(math.MaxUint64),
		SyncingGeneration: r.uint(MaxGeneration), SyncedShards: int(r.uint(math.MaxInt32)),
	}
}

// AppendJoin appends a Join frame.
func AppendJoin(buf []byte, f JoinFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Join)), f.ID), f.Generation)
	return append(appendPosition(buf, f.Position), flag(f.Fetch))
}

// ReadJoin decodes the body of a Join frame.
func ReadJoin(body []byte) (f JoinFrame, err error) {
	r := decoder{rest: body}
	f = JoinFrame{
		ID: r.uint(math.MaxUint64), Generation: r.uint(MaxGeneration), Position: r.position(), Fetch: r.byte() == 1,
	}
	return f, r.end()
}

// AppendAck appends an Ack frame.
func AppendAck(buf []byte, f AckFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Ack)), f.Generation), f.Index)
	return append(buf, flag(f.Complete))
}

// ReadAck decodes the body of an Ack frame.
func ReadAck(body []byte) (f AckFrame, err error) {
	r := decoder{rest: body}
	f = AckFrame{Generation: r.uint(MaxGeneration), Index: r.uint(math.MaxUint64), Complete: r.byte() == 1}
	return f, r.end()
}

// AppendEnd appends an End frame.
func AppendEnd(buf []byte, f EndFrame) []byte {
	return appendPosition(append(buf, byte(End)), f.Position)
}

// ReadEnd decodes the body of an End frame.
func ReadEnd(body []byte) (f EndFrame, err error) {
	r := decoder{rest: body}
	f = EndFrame{Position: r.position()}
	return f, r.end()
}

// AppendEntriesHead appends the header of an Entries frame. The caller appends the entries.
func AppendEntriesHead(buf []byte, generation, first uint64) []byte {
	return appendUint(appendUint(append(buf, byte(Entries)), generation), first)
}

// ReadEntries decodes the body of an Entries frame. f.Raw aliases body.
func ReadEntries(body []byte) (f EntriesFrame, err error) {
	r := decoder{rest: body}
	f = EntriesFrame{Generation: r.uint(MaxGeneration), First: r.uint(math.MaxUint64)}
	f.Raw = r.rest
	return f, r.err
}

// AppendSnapshotHead appends the header of a Snapshot frame. The caller appends the records.
func AppendSnapshotHead(buf []byte, f *SnapshotFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Snapshot)), f.Generation), f.Index)
	return append(appendUint(buf, uint64(f.Shard)), flag(f.First)|flag(f.Last)<<1)
}

// ReadSnapshot decodes the body of a Snapshot frame. f.Records aliases body.
func ReadSnapshot(body []byte, shards int) (f SnapshotFrame, err error) {
	r := decoder{rest: body}
	f = SnapshotFrame{Generation: r.uint(MaxGeneration), Index: r.uint(math.MaxUint64)}
	f.Shard = int(r.uint(uint64(shards - 1)))
	flags := r.byte()
	f.First, f.Last = flags&1 != 0, flags&2 != 0
	f.Records = r.rest
	return f, r.err
}

// AppendBegin appends a Begin frame.
func AppendBegin(buf []byte, f BeginFrame) []byte {
	buf = appendUint(appendUint(append(buf, byte(Begin)), f.ID), f.Generation)
	buf = appendUint(appendUint(buf, f.Index), f.LogID)
	return append(buf, flag(f.Resume)|flag(f.AckEachFrame)<<1)
}

// ReadBegin decodes the body of a Begin frame.
func ReadBegin(body []byte) (f BeginFrame, err error) {
	r := decoder{rest: body}
	f = BeginFrame{
		ID: r.uint(math.MaxUint64), Generation: r.uint(MaxGeneration),
		Index: r.uint(math.MaxUint64), LogID: r.uint(math.MaxUint64),
	}
	flags := r.byte()
	f.Resume, f.AckEachFrame = flags&1 != 0, flags&2 != 0
	return f, r.end()
}
