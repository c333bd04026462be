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

// A snapshot for a peer consists of the state record and the shard records. Each record follows its
// length, which takes lengthSize bytes. The leader reads these data from its disk and the follower loads
// them into its tables shard by shard, both without the mutex. Raft sees only the metadata.
const lengthSize = 4

// errReplaced means that a newer snapshot has replaced the one that Raft wanted to send.
var errReplaced = errors.New("a later snapshot has replaced it")

// snapshotForPeer returns the metadata of the snapshot on the disk. It tells Raft to try later during a
// rewrite, or if the snapshot is older than the entries in memory or than the newest learner.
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
	// reading reports whether a Read is running. Only that Read may use the fields below meanwhile.
	reading, closed bool

	file *journal.SnapshotReader
	// shards and bytes count what remains to be read.
	shards int
	bytes  int64
	piece  []byte
}

// NewOutgoing returns a reader for a snapshot that Raft wants to send. The caller must close it.
func (l *Log) NewOutgoing(s *pb.Snapshot) *Outgoing {
	o := &Outgoing{log: l, identity: l.identity, index: s.GetMetadata().GetIndex(), shards: shards.Count}
	l.outgoing = append(l.outgoing, o)
	return o
}

// Read reads the next piece of about size bytes in the background. It then calls done under the mutex with
// the piece and the number of bytes that remain, unless Close was called meanwhile. The piece is valid
// until the next Read.
func (o *Outgoing) Read(size int, done func(piece []byte, left int64, err error)) {
	o.reading = true
	o.log.inBackground(func() error { return o.readPiece(size) }, func(err error) {
		if err != nil && !errors.Is(err, errReplaced) && o.log.Writable() {
			o.log.Fail(err) // This causes a rewrite, which replaces the damaged snapshot.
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

// Close closes the snapshot's file. If a Read is running, the file is closed when that Read ends.
func (o *Outgoing) Close() {
	o.closed = true
	if o.reading {
		return
	}

	o.log.outgoing = slices.DeleteFunc(o.log.outgoing, func(other *Outgoing) bool { return other == o })
	o.log.Env.GoToDisk(o.closeFile) // Closing a replaced snapshot frees its blocks, which can hang.
}

func (o *Outgoing) closeFile() {
	if o.file != nil {
		o.file.Close()
		o.file = nil
	}
}

// Incoming loads a snapshot into the tables while it arrives from the leader or the disk. Its methods do not
// need the log's mutex.
type Incoming struct {
	mu    sync.Mutex
	ended bool
	// partial is the start of a record whose end has not arrived.
	partial []byte
	// state is nil until the first record has arrived.
	state  *State
	loader loader
}

// BeginIncoming empties the tables to receive a snapshot, because two copies of the locks may not fit into
// memory. It returns nil if the tables lead or are unloaded, or if the node could not reload them from its
// journal. Call EndIncoming once Raft has handled the snapshot, or the transfer has failed.
func (l *Log) BeginIncoming() *Incoming {
	if l.mode != following || !l.Writable() {
		return nil
	}
	l.unload()
	l.incoming = &Incoming{loader: loader{set: l.Shards}}
	return l.incoming
}

// EndIncoming ends the transfer. Unless Raft has accepted the snapshot, it reloads the node's own locks.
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

// Finish checks that all data have arrived, and returns the snapshot's metadata for Raft.
func (in *Incoming) Finish() (*pb.Snapshot, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.partial) > 0 || !in.loader.complete() {
		return nil, errMalformed
	}
	return &pb.Snapshot{Metadata: in.state.metadata()}, nil
}

// install replaces the log with the snapshot that Raft has accepted. The [Incoming] has already loaded the
// snapshot's locks into the tables.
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
