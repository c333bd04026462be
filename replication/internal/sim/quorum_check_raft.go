package sim

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

// raftTargets holds the types of message for the traps' targets, from targetVoteRequest on.
var raftTargets = [...]pb.MessageType{pb.MsgVote, pb.MsgVoteResp, pb.MsgTimeoutNow, pb.MsgApp, pb.MsgAppResp, pb.MsgSnap}

// readRaft returns the Raft message that a frame completes, the snapshot that it begins, or nil. It
// must see every frame that the link sends.
func (e *linkEnd) readRaft(frame []byte) (cluster uint64, m *pb.Message) {
	r, _ := e.decoder.Receive(frame) // The receiving node reports errors.
	if r.Message.GetType() == pb.MsgSnap && !r.First {
		return 0, nil
	}
	return r.Cluster, r.Message
}

func raftText(m *pb.Message) string {
	return fmt.Sprintf("%s term %d, index %d of term %d, %d entries, commit %d, reject %t",
		m.GetType(), m.GetTerm(), m.GetIndex(), m.GetLogTerm(), len(m.GetEntries()), m.GetCommit(), m.GetReject())
}

// election records when a process first acted as the leader of a term.
type election struct {
	cluster, term uint64
	p             *process
	at            time.Duration
}

// checkRaftMessage checks a message that p sends. m may be nil.
func (w *world) checkRaftMessage(p *process, cluster uint64, m *pb.Message) {
	if m == nil {
		return
	}
	switch q := w.quorum; m.GetType() {
	case pb.MsgSnap:
		w.count(sometimesRaftSnapshot)
	case pb.MsgApp, pb.MsgHeartbeat:
		if e := q.election(cluster, m.GetTerm()); e == nil {
			q.elections = append(q.elections, election{cluster, m.GetTerm(), p, w.now})
			w.count(sometimesElected)
		} else if e.p != p {
			w.fail("one-leader", "%s and %s both lead in term %d", e.p.host.name, p.host.name, e.term)
		}
	case pb.MsgVote, pb.MsgVoteResp:
		w.checkStored(p, cluster, m)
	case pb.MsgAppResp:
		// Reading the disk for every acknowledgement would take most of a run's time.
		if q.acks++; q.acks%8 == 0 || !q.stored[[2]uint64{cluster, m.GetFrom()}] {
			w.checkStored(p, cluster, m)
		}
	}
}

func (q *quorumModel) election(cluster, term uint64) *election {
	for i := range slices.Backward(q.elections) {
		if e := &q.elections[i]; e.cluster == cluster && e.term == term {
			return e
		}
	}
	return nil
}

// deposedBefore reports whether a later term had a leader before the given time.
func (q *quorumModel) deposedBefore(cluster, term uint64, at time.Duration) bool {
	return slices.ContainsFunc(q.elections, func(e election) bool { return e.cluster == cluster && e.term > term && e.at < at })
}

// checkStored checks that the term, vote or entry in a message would survive a power loss.
func (w *world) checkStored(p *process, cluster uint64, m *pb.Message) {
	if m.GetReject() || p.host.damaged {
		return
	}
	s, id := readSynced(p.host.disk.journal), [2]uint64{cluster, m.GetFrom()}
	if s.Cluster != cluster || s.Node != m.GetFrom() {
		// The node may have begun another log while the message was queued.
		if !w.quorum.stored[id] && s.Cluster <= cluster {
			w.fail("synced-first", "%s sends %s before its identity is synced", p.host.name, raftText(m))
		}
		return
	}
	w.quorum.stored[id] = true
	if !s.covers(m) {
		w.fail("synced-first", "%s sends %s, but has synced only %+v", p.host.name, raftText(m), s)
	}
}

// syncedLog is what a quorum's journal would keep after a power loss.
type syncedLog struct {
	raftlog.Identity
	term, vote, last uint64
}

func (s *syncedLog) covers(m *pb.Message) bool {
	switch {
	case s.term != m.GetTerm():
		return s.term > m.GetTerm()
	case m.GetType() == pb.MsgVote:
		return s.vote == m.GetFrom()
	case m.GetType() == pb.MsgVoteResp:
		return s.vote == m.GetTo()
	}
	return s.last >= m.GetIndex()
}

// readSynced decodes a journal by itself, so that it does not share a mistake with package raftlog.
func readSynced(dir *memdisk.Dir) (s syncedLog) {
	dir = dir.Fork()
	dir.LosePower(func() bool { return false })
	c, err := journal.Read(dir)
	var state raftlog.State
	if err != nil || c.Damage != nil || !raftlog.Owns(c) ||
		json.Unmarshal(c.Snapshot[0][1:], &s.Identity) != nil || json.Unmarshal(c.Snapshot[1][1:], &state) != nil {
		return syncedLog{}
	}
	s.last = state.Index
	for _, record := range append(c.Snapshot[2:3:3], c.Log...) {
		s.term, s.vote = binary.LittleEndian.Uint64(record[1:]), binary.LittleEndian.Uint64(record[9:])
		for rest := record[25:]; len(rest) > 0; {
			var fields [4]uint64 // The index, term, type and length of an entry.
			for i := range fields {
				value, n := binary.Uvarint(rest)
				fields[i], rest = value, rest[n:]
			}
			s.last, rest = fields[0], rest[fields[3]:]
		}
	}
	return s
}
