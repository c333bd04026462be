package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/journal"
)

// The data of a snapshot for a peer are the state and the shards, each after its length in four
// bytes. Raft sees only the metadata. The data go from the leader's disk to the follower's tables one
// shard at a time, and neither side holds the mutex for that.
const lengthSize = 4

// errReplaced means that the snapshot on the disk is not the one that Raft was told of.
var errReplaced = errors.New("a later snapshot has replaced it")

// snapshotForPeer describes the snapshot on the disk, if a follower can go on from it.
func (l *Log) snapshotForPeer() (*pb.Snapshot, error) {
	first, _ := l.memory.FirstIndex()
	if !l.Writable() || l.snapshotState.Index < max(first-1, l.memberAddedAt, foundingIndex) {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &pb.Snapshot{Metadata: l.snapshotState.metadata()}, nil
}

// Outgoing reads the data of a snapshot for one follower.
type Outgoing struct {
	log      *Log
	identity Identity
	index    uint64
	// reading reports whether the fields below belong to the background work.
	reading, closed bool

	file *journal.SnapshotReader
	// shards and bytes count what is not read yet.
	shards int
	bytes  int64
	piece  []byte
}

// NewOutgoing returns a reader for a snapshot that Raft wants to send. Close it.
func (l *Log) NewOutgoing(s *pb.Snapshot) *Outgoing {
	o := &Outgoing{log: l, identity: l.identity, index: s.GetMetadata().GetIndex(), shards: shards.Count}
	l.outgoing = append(l.outgoing, o)
	return o
}

// Read reads about size bytes in the background. Unless Close comes first, it then calls done with
// them and with the number of bytes that follow. The piece is valid until the next Read.
func (o *Outgoing) Read(size int, done func(piece []byte, left int64, err error)) {
	o.reading = true
	o.log.inBackground(func() error { return o.readPiece(size) }, func(err error) {
		if err != nil && !errors.Is(err, errReplaced) && o.log.Writable() {
			o.log.fail(err) // The rewrite replaces a damaged snapshot.
		}
		if o.reading = false; o.closed {
			o.Close()
		} else {
			done(o.piece, o.bytes, err)
		}
	})
}

func (o *Outgoing) readPiece(size int) error {
	if o.piece = o.piece[:0]; o.file == nil {
		if err := o.open(); err != nil {
			return err
		}
	}
	for {
		record, err := o.file.Next()
		if err != nil {
			return err
		}
		o.piece = appendWithLength(o.piece, record)
		o.shards, o.bytes = o.shards-1, o.bytes-int64(lengthSize+len(record))
		switch {
		case o.bytes < 0 || (o.shards == 0) != (o.bytes == 0):
			return fmt.Errorf("%w: its size does not match its records", journal.ErrDamaged)
		case o.shards == 0 || len(o.piece) >= size:
			return nil
		}
	}
}

func (o *Outgoing) open() (err error) {
	if o.file, err = journal.OpenSnapshot(o.log.Dir); err != nil {
		return err
	}
	head, err := readSnapshotHead(o.file.Next)
	if err == nil && (head.identity != o.identity || head.state.Index != o.index) {
		err = errReplaced
	}
	o.piece = appendWithLength(o.piece, jsonRecord(kindState, head.state)[payloadStart:])
	o.bytes = shards.Count*lengthSize + o.file.PayloadBytes(shards.Count)
	return err
}

func appendWithLength(buf, record []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(buf, uint32(len(record))), record...)
}

// Close frees the file, at once or after the Read under way.
func (o *Outgoing) Close() {
	if o.closed = true; !o.reading {
		o.closeFile()
		o.log.outgoing = slices.DeleteFunc(o.log.outgoing, func(other *Outgoing) bool { return other == o })
	}
}

func (o *Outgoing) closeFile() {
	if o.file != nil {
		o.file.Close()
		o.file = nil
	}
}

// Incoming loads the leader's snapshot into the tables while it arrives. Its methods do not need the
// log's mutex.
type Incoming struct {
	mu    sync.Mutex
	ended bool
	// partial is the start of a record whose end has not arrived.
	partial []byte
	// state is nil until the first record has arrived.
	state  *State
	loader loader
}

// BeginIncoming empties the tables for a snapshot, because two copies of the locks may not fit into
// the memory. It returns nil if the tables are in use, or the journal could not bring them back.
// Call EndIncoming once Raft has handled the snapshot, or the transfer has failed.
func (l *Log) BeginIncoming() *Incoming {
	if l.mode != following || !l.Writable() {
		return nil
	}
	l.unload()
	l.incoming = &Incoming{loader: loader{set: l.Shards}}
	return l.incoming
}

// EndIncoming loads the node's own locks again, unless Raft has accepted the snapshot.
func (l *Log) EndIncoming() {
	l.dropIncoming()
	l.reload()
}

// dropIncoming stops the loading, and discards the shards that have arrived.
func (l *Log) dropIncoming() {
	if in := l.takeIncoming(); in != nil {
		l.Shards.Clear()
	}
}

func (l *Log) takeIncoming() (in *Incoming) {
	if in, l.incoming = l.incoming, nil; in != nil {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.ended = true
	}
	return in
}

// Add loads the next bytes of the snapshot's data. It ignores them after EndIncoming.
func (in *Incoming) Add(data []byte) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.ended {
		return nil
	}
	in.partial = append(in.partial, data...)
	rest := in.partial
	for len(rest) >= lengthSize && uint64(binary.LittleEndian.Uint32(rest)) <= uint64(len(rest)-lengthSize) {
		end := lengthSize + int(binary.LittleEndian.Uint32(rest))
		if err := in.addRecord(rest[lengthSize:end]); err != nil {
			return err
		}
		rest = rest[end:]
	}
	if len(rest) < len(in.partial) {
		in.partial = append(in.partial[:0], rest...)
	}
	return nil
}

func (in *Incoming) addRecord(record []byte) error {
	if in.state != nil {
		return in.loader.add(record)
	}
	in.state = new(State)
	return in.state.read(record)
}

// Finish returns the snapshot for Raft, after the last Add.
func (in *Incoming) Finish() (*pb.Snapshot, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.partial) > 0 || !in.loader.complete() {
		return nil, errMalformed
	}
	return &pb.Snapshot{Metadata: in.state.metadata()}, nil
}

// install replaces the log by the snapshot that Raft has accepted. The tables have it already.
func (l *Log) install(s *pb.Snapshot) {
	l.needsRewrite = true
	in := l.takeIncoming()
	err := l.memory.ApplySnapshot(s)
	if err == nil && in == nil {
		err = errors.New("its locks have not arrived")
	}
	if err == nil {
		err = l.adoptLoaded(&in.loader, *in.state, s.GetMetadata().GetIndex())
	}
	if err != nil {
		l.halt(fmt.Errorf("loading the leader's snapshot: %w", err))
	}
}
