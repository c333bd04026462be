package logship

import (
	"cmp"
	"errors"
	"sync/atomic"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// followerState says how far a follower is. It only moves forward.
type followerState uint32

const (
	// snapshotting sends one shard after the other, between the new entries.
	snapshotting followerState = iota
	// streaming sends only entries, and waits for the peer to confirm a complete copy.
	streaming
	// inSync means that the peer can take over, and that synchronous replies wait for it.
	inSync
	// fetchDone ends a fetch, in place of inSync.
	fetchDone
)

// follower is the sender's record of a peer that receives a copy.
type follower struct {
	state atomic.Uint32

	// These do not change. start is the sender's position when the peer asked.
	start oplog.Position
	fetch bool
	// snapshotsOnly is set for a fetch if the log does not continue the copy.
	snapshotsOnly bool
	ackEachFrame  bool

	// These are guarded by Link.mu.
	reader    oplog.Reader
	nextShard int
	chunks    Chunks
	// failed reports whether the link is closing, because the stream cannot continue.
	failed bool
	// inFlight is the last entry sent in the current round, or 0.
	inFlight uint64

	// These belong to the Sender. progressAt is when acked last grew, or had no need to.
	acked      uint64
	progressAt lockcore.Instant
	lag        lag
	pace       pace
	// allowed is the last entry whose asynchronous reply may leave.
	allowed uint64
	// mustCatchUp reports whether the peer has been behind during a planned stop.
	mustCatchUp bool
}

func (f *follower) is(state followerState) bool { return followerState(f.state.Load()) == state }
func (f *follower) become(state followerState)  { f.state.Store(uint32(state)) }

var errBehind = errors.New("the standby has fallen too far behind")

// Pull appends about limit bytes of the link's output to buf. It may be called concurrently with
// everything else, so that links do not wait for each other.
func (s *Sender) Pull(l *Link, buf []byte, limit int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	buf = l.appendQueued(buf)
	for end := len(buf) + limit; l.follower != nil && len(buf) < end; {
		before := len(buf)
		var err error
		if buf, err = s.appendFrame(l.follower, buf, end-before); err != nil {
			l.follower.failed = true
			l.Close(err)
		}
		if len(buf) == before {
			break
		}
	}
	return buf
}

// appendFrame appends the follower's next frame, if there is one. Entries go before snapshots,
// because the log keeps them only for a while. They do not come between the chunks of one shard,
// because the standby would skip them.
func (s *Sender) appendFrame(f *follower, buf []byte, limit int) (out []byte, err error) {
	start := len(buf)
	if f.inFlight != 0 || f.is(fetchDone) || f.failed {
		return buf, nil
	}
	if !f.snapshotsOnly && f.chunks.Empty() {
		if buf, err = s.appendEntries(f, buf, limit); err != nil || len(buf) > start {
			return buf, err
		}
	}
	switch {
	case f.is(snapshotting):
		return s.appendSnapshotChunk(f, buf), nil
	case f.fetch:
		f.become(fetchDone)
		return peer.EndFrame(oplog.AppendEnd(peer.BeginFrame(buf), oplog.EndFrame{Position: f.start}), start), nil
	}
	return buf, nil
}

// appendEntries appends about limit bytes of new entries. With synchronous replication they are one round.
func (s *Sender) appendEntries(f *follower, buf []byte, limit int) (out []byte, err error) {
	out = buf
	for end := len(buf) + limit; len(out) < end; {
		before := len(out)
		out, err = s.appendEntriesFrame(f, out, min(end-before, ChunkSize))
		if err != nil {
			return out, err
		}
		if len(out)-before < ChunkSize {
			break // The entries or the limit are used up.
		}
	}

	if len(out) > len(buf) && f.ackEachFrame && !f.is(snapshotting) {
		f.inFlight = f.reader.Index
		s.batching.roundInFlight.Store(true)
	}
	return out, nil
}

// appendEntriesFrame appends one frame of about size bytes, if there are new entries.
func (s *Sender) appendEntriesFrame(f *follower, buf []byte, size int) (out []byte, err error) {
	out = oplog.AppendEntriesHead(peer.BeginFrame(buf), f.start.Generation, f.reader.Index+1)
	out, count, kept := s.log.Read(&f.reader, out, size)
	switch {
	case !kept:
		return out[:len(buf)], errBehind
	case count == 0:
		return out[:len(buf)], nil
	}
	return peer.EndFrame(out, len(buf)), nil
}

func (s *Sender) appendSnapshotChunk(f *follower, buf []byte) []byte {
	if f.chunks.Empty() {
		s.shards.At(f.nextShard).With(s.env.Now(), func(t *lockcore.Table, at lockcore.Instant) {
			head := oplog.SnapshotFrame{Generation: f.start.Generation, Index: s.log.Last(), Shard: f.nextShard}
			if f.fetch {
				head.Index = f.start.Index
			}
			f.chunks.addSnapshot(head, t, at, cmp.Or(s.env.Sizes.Chunk, ChunkSize))
		})
		f.nextShard++
	}
	buf = peer.AppendFrame(buf, f.chunks.Pop())
	if f.chunks.Empty() && f.nextShard == shards.Count {
		f.become(streaming)
	}
	return buf
}
