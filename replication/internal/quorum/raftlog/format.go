package raftlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/journal"
)

// The first byte of a journal record is its kind. The two parts of the journal have these records:
//
//	snapshot:  identity, state, entries, one record for each shard (see package store)
//	log:       entries
//
// Every version of this format must stay readable. States and batches also go to peers, which may run the
// previous or the next release.
const (
	// An [Identity] and a [State] are encoded as JSON.
	kindIdentity = 'Q'
	kindState    = 'T'
	// A record of entries begins with the term, the vote and the commit index, in eight bytes each. Each
	// entry follows as four varints (index, term, type, length) and its data. An entry replaces all
	// earlier entries with the same or a greater index.
	kindEntries = 'L'
	// A batch is the data of an entry. It begins with its time, its generation and the number of its
	// decisions, in eight bytes each. The decisions follow.
	kindBatch = 'D'

	headSize = 1 + 3*8
)

var errMalformed = errors.New("a record of the quorum's log is invalid")

// Identity names the owner of a log.
type Identity struct {
	// Cluster is the cluster's ID. A later founding has a greater one. It is 0 until the node founds or
	// joins a cluster.
	Cluster uint64 `json:"cluster"`
	// Node is the Raft ID, and Address the node's name in the peers list.
	Node    uint64 `json:"node"`
	Address string `json:"address"`
}

// Member is a node of the cluster.
type Member struct {
	Node    uint64 `json:"node"`
	Address string `json:"address"`
	// Voter is false while the node catches up.
	Voter bool `json:"voter"`
}

// State is everything that the entries up to Index determine, apart from the lock tables.
type State struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Time is the log time.
	Time lockcore.Instant `json:"time"`
	// Epoch is the wall time at which the log time would have been zero, in Unix nanoseconds, or 0.
	Epoch int64 `json:"epoch,omitempty"`
	// Generation is the greatest generation of any token.
	Generation uint64 `json:"generation"`
	// Decisions counts the decisions since the founding.
	Decisions uint64   `json:"decisions"`
	Members   []Member `json:"members"`
	// Origin is the position that the founder's copy of the locks had before the founding.
	Origin oplog.Position `json:"origin"`
	// Descent describes that copy. Until a snapshot arrives, both refer to the node's own.
	Descent copies.Descent `json:"descent,omitzero"`
	// BeganEmpty reports whether the cluster was founded by nodes that had no copy of any locks, and so does not go on
	// from an earlier cluster. It is false after a recovery.
	BeganEmpty bool `json:"began_empty,omitempty"`
	// Ended reports whether the entry that ends the quorum is applied. No leader decides after it.
	Ended bool `json:"ended,omitempty"`
}

// The end of a quorum is encoded as the removal of the member endID. No node has that ID, because the IDs
// of nodes are odd. A release that does not know the end would halt on a new kind of entry.
const endID = 2

// EndOfQuorum returns the change that a leader proposes to end its quorum. It sets [State.Ended].
func EndOfQuorum() *pb.ConfChange {
	return &pb.ConfChange{Type: pb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(endID))}
}

func (s *State) metadata() *pb.SnapshotMetadata {
	conf := new(pb.ConfState)
	for _, m := range s.Members {
		if m.Voter {
			conf.Voters = append(conf.Voters, m.Node)
		} else {
			conf.Learners = append(conf.Learners, m.Node)
		}
	}
	return &pb.SnapshotMetadata{Index: new(s.Index), Term: new(s.Term), ConfState: pb.EnsureConfState(conf)}
}

// changeMembers applies a change of members. It copies Members, because snapshots share the old slice.
func (s *State) changeMembers(c *pb.ConfChange) {
	s.Ended = s.Ended || c.GetNodeId() == endID && c.GetType() == pb.ConfChangeRemoveNode
	s.Members = slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return m.Node == c.GetNodeId() })
	if c.GetType() != pb.ConfChangeRemoveNode {
		s.Members = append(s.Members, Member{c.GetNodeId(), string(c.GetContext()), c.GetType() == pb.ConfChangeAddNode})
	}
}

// Owns reports whether this package wrote the journal. Otherwise package store did.
func Owns(c journal.Contents) bool { return len(c.Snapshot) > 0 && c.Snapshot[0][0] == kindIdentity }

func jsonRecord(kind byte, value any) []byte {
	text, _ := json.Marshal(value) // Both types consist of numbers and strings.
	return append(append(journal.NewRecord(nil), kind), text...)
}

func readJSON(record []byte, kind byte, into any) error {
	if len(record) == 0 || record[0] != kind || json.Unmarshal(record[1:], into) != nil {
		return errMalformed
	}
	return nil
}

// putHead writes the kind and the three numbers with which a record of entries or a batch begins.
func putHead(buf []byte, kind byte, a, b, c uint64) {
	buf[0] = kind
	for i, v := range [...]uint64{a, b, c} {
		binary.LittleEndian.PutUint64(buf[1+8*i:], v)
	}
}

func readHead(data []byte, kind byte) (v [3]uint64, rest []byte, err error) {
	if len(data) < headSize || data[0] != kind {
		return v, nil, errMalformed
	}
	for i := range v {
		v[i] = binary.LittleEndian.Uint64(data[1+8*i:])
	}
	return v, data[headSize:], nil
}

// hardState is the part of Raft's state that must outlive a crash.
type hardState struct{ term, vote, commit uint64 }

// entriesRecord is a record of entries that is being built.
type entriesRecord []byte

var payloadStart = len(journal.NewRecord(nil))

func newEntriesRecord(buf []byte) entriesRecord {
	return append(journal.NewRecord(buf), make([]byte, headSize)...)
}

func (r entriesRecord) with(entries []*pb.Entry) entriesRecord {
	for _, e := range entries {
		for _, v := range [...]uint64{e.GetIndex(), e.GetTerm(), uint64(e.GetType()), uint64(len(e.GetData()))} {
			r = binary.AppendUvarint(r, v)
		}
		r = append(r, e.GetData()...)
	}
	return r
}

func (r entriesRecord) finish(h hardState) []byte {
	putHead(r[payloadStart:], kindEntries, h.term, h.vote, h.commit)
	return r
}

// readEntries calls add for each entry of a record, and returns the record's hard state. It copies the
// entries' data, so the caller may reuse the record.
func readEntries(record []byte, add func(*pb.Entry) error) (hardState, error) {
	head, rest, err := readHead(record, kindEntries)
	for err == nil && len(rest) > 0 {
		var v [4]uint64
		for i := range v {
			value, n := binary.Uvarint(rest)
			if n <= 0 {
				return hardState{}, errMalformed
			}
			v[i], rest = value, rest[n:]
		}
		if v[2] > uint64(pb.EntryConfChange) || v[3] > uint64(len(rest)) {
			return hardState{}, errMalformed
		}
		err = add(&pb.Entry{Index: new(v[0]), Term: new(v[1]), Type: pb.EntryType(v[2]).Enum(), Data: slices.Clone(rest[:v[3]])})
		rest = rest[v[3]:]
	}
	return hardState{head[0], head[1], head[2]}, err
}

// snapshotHead holds the three records that precede the shards in a snapshot.
type snapshotHead struct {
	identity Identity
	state    State
	// entries is valid until the next record is read.
	entries []byte
}

// records returns the next record of a snapshot on each call, and [io.EOF] after the last one.
type records func() ([]byte, error)

func recordsOf(all [][]byte) records {
	return func() (record []byte, err error) {
		if len(all) == 0 {
			return nil, io.EOF
		}
		record, all = all[0], all[1:]
		return record, nil
	}
}

func readSnapshotHead(next records) (head snapshotHead, err error) {
	record, err := next()
	if err == nil {
		err = readJSON(record, kindIdentity, &head.identity)
	}
	if err == nil {
		record, err = next()
	}
	if err == nil {
		err = head.state.read(record)
	}
	if err == nil {
		head.entries, err = next()
	}
	if errors.Is(err, io.EOF) {
		err = errMalformed
	}
	return head, err
}

func (s *State) read(record []byte) error {
	if err := readJSON(record, kindState, s); err != nil {
		return err
	}
	seen := map[uint64]bool{0: true}
	for _, m := range s.Members {
		if seen[m.Node] {
			return errMalformed
		}
		seen[m.Node] = true
	}
	if s.Generation > oplog.MaxGeneration || s.Time < 0 {
		return errMalformed
	}
	return nil
}
