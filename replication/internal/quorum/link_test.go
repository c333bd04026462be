package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/test/nodetest"
)

func appendMessage(size int) *pb.Message {
	return &pb.Message{
		Type: pb.MsgApp.Enum(), Term: new(uint64(2)), Index: new(uint64(4)),
		Entries: []*pb.Entry{{Index: new(uint64(5)), Data: bytes.Repeat([]byte{7}, size)}},
	}
}

// framesOf returns the frames of the messages, pulled in the smallest pieces.
func framesOf(tb testing.TB, messages ...*pb.Message) (frames [][]byte) {
	var l link
	for _, m := range messages {
		if err := l.queueRaft(9, m); err != nil {
			tb.Fatal(err)
		}
	}
	for frame := l.pull(nil, 1); len(frame) > 0; frame = l.pull(nil, 1) {
		if size := binary.BigEndian.Uint32(frame); int(size) != len(frame)-4 || size > 1+partSize {
			tb.Fatalf("pulled %d bytes for a frame of %d", len(frame), size)
		}
		frames = append(frames, frame[4:])
	}
	return frames
}

// Nodes of earlier releases depend on these bytes.
func TestFrameEncodingIsStable(t *testing.T) {
	t.Parallel()
	want := "R\x00\x00\x00\x00\x00\x00\x00\x09\x08\x03\x20\x02\x30\x04\x3a\x05\x18\x05\x22\x01\x07"
	if frames := framesOf(t, appendMessage(1)); len(frames) != 1 || string(frames[0]) != want {
		t.Errorf("got %q, want %q", frames, want)
	}
}

func TestLongMessagesArriveWholeAndInOrder(t *testing.T) {
	t.Parallel()
	want := []*pb.Message{appendMessage(1), appendMessage(partSize), appendMessage(2 * maxIdleBuffer), appendMessage(2)}
	var l link
	for _, frame := range framesOf(t, want...) {
		r, err := l.Receive(frame)
		cluster, m := r.Cluster, r.Message
		if err != nil || m != nil && (cluster != 9 || !proto.Equal(m, want[0])) {
			t.Fatalf("with %d messages to go: got another message, of cluster %d, or the error %v", len(want), cluster, err)
		}
		if m != nil {
			want = want[1:]
		}
	}
	if len(want) > 0 {
		t.Errorf("%d messages are missing", len(want))
	}
}

func snapshotMessage(data []byte) *pb.Message {
	return &pb.Message{
		Type: pb.MsgSnap.Enum(), To: new(uint64(1 << 62)), From: new(uint64(3)), Term: new(uint64(2)),
		Snapshot: &pb.Snapshot{Data: data, Metadata: &pb.SnapshotMetadata{Index: new(uint64(4)), ConfState: &pb.ConfState{Voters: []uint64{3}}}},
	}
}

// Nodes of earlier releases decode the snapshot as one message.
func TestSnapshotInPiecesHasTheBytesOfAWholeOne(t *testing.T) {
	t.Parallel()
	data := bytes.Repeat([]byte("0123456789"), 100)
	l := link{partLimit: 64}
	err := l.beginSnapshot(9, snapshotMessage(nil), int64(len(data)))
	for piece := range slices.Chunk(data, 300) {
		l.queueSnapshot(piece, nil)
		err = errors.Join(err, l.queueRaft(9, appendMessage(1)))
	}
	l.endSnapshot()
	messages := [][]byte{nil}
	for frame := range nodetest.Frames(l.pull(nil, 1<<20)) {
		if messages[0] = append(messages[0], frame[1:]...); frame[0] == frameLast {
			messages = slices.Insert(messages, 0, nil)
		}
	}
	if want := framesOf(t, snapshotMessage(data))[0][1:]; err != nil || len(messages) != 6 || !bytes.Equal(messages[5], want) {
		t.Errorf("got %q, %v; want %q and then four appends", messages, err, want)
	}
}

// Garbage counts against a node's memory until the next collection.
func TestPiecesOfASnapshotShareOneBuffer(t *testing.T) {
	t.Parallel()
	var l link
	if err := l.beginSnapshot(9, snapshotMessage(nil), 1<<30); err != nil {
		t.Fatal(err)
	}
	drained := 0
	l.queueSnapshot(make([]byte, 2*maxIdleBuffer), func() { drained++ })
	for buf := l.pull(nil, 1); len(buf) > 0; {
		buf = l.pull(buf[:0], 1)
	}
	if drained != 1 || cap(l.queued) < 2*maxIdleBuffer {
		t.Errorf("the link has asked for %d more pieces and keeps %d bytes, want 1 and room for it", drained, cap(l.queued))
	}
}

// Nodes of earlier releases encode the snapshot as one message.
func TestWholeSnapshotIsReceivedInParts(t *testing.T) {
	t.Parallel()
	want := bytes.Repeat([]byte("0123456789"), 100)
	for _, part := range []int{1, 7, 500, 5000} {
		sender, receiver := link{partLimit: part}, link{}
		if err := sender.queueRaft(9, snapshotMessage(want)); err != nil {
			t.Fatal(err)
		}
		var got []byte
		var parts []Received
		for frame := range nodetest.Frames(sender.pull(nil, 1<<20)) {
			r, err := receiver.Receive(frame)
			if err != nil || len(r.Data) > part {
				t.Fatalf("got %d bytes from a frame of %d, and the error %v", len(r.Data), part, err)
			}
			if r.Message != nil {
				got, parts = append(got, r.Data...), append(parts, r)
			}
		}
		for i, r := range parts {
			if r.Cluster != 9 || r.Message.GetTo() != 1<<62 || r.First != (i == 0) || r.Last != (i == len(parts)-1) {
				t.Errorf("part %d of %d is %+v", i, len(parts), r)
			}
		}
		if !bytes.Equal(got, want) {
			t.Errorf("in frames of %d bytes: got %q", part, got)
		}
	}
	frame := framesOf(t, snapshotMessage(want))[0]
	if _, err := new(Decoder).Receive(frame[:len(frame)/2]); !errors.Is(err, oplog.ErrMalformed) {
		t.Errorf("half a snapshot: got %v, want ErrMalformed", err)
	}
}

// The library panics at some of these.
func TestMessagesThatNoPeerSendsAreRefused(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*pb.Message){
		"a local message":   func(m *pb.Message) { m.Type = pb.MsgStorageAppendResp.Enum() },
		"a proposal":        func(m *pb.Message) { m.Type = pb.MsgProp.Enum() },
		"an empty snapshot": func(m *pb.Message) { m.Type = pb.MsgSnap.Enum() },
		"no term":           func(m *pb.Message) { m.Term = nil },
		"a gap":             func(m *pb.Message) { m.Index = new(uint64(3)) },
		"responses":         func(m *pb.Message) { m.Responses = []*pb.Message{{}} },
	} {
		m := appendMessage(1)
		spoil(m)
		if got, err := new(Decoder).Receive(framesOf(t, m)[0]); got.Message != nil || !errors.Is(err, oplog.ErrMalformed) {
			t.Errorf("%s: got %v, %v; want ErrMalformed", name, got, err)
		}
	}
}

func FuzzReceive(f *testing.F) {
	f.Add(framesOf(f, appendMessage(3))[0][1:])
	f.Add(framesOf(f, snapshotMessage([]byte{1, 2, 3}))[0][1:])
	f.Add([]byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := new(Decoder).Receive(append([]byte{frameLast}, data...))
		m := r.Message
		if err != nil || m.GetType() == pb.MsgSnap {
			return
		}
		var l link
		var again Received
		for _, frame := range framesOf(t, m) {
			again, err = l.Receive(frame)
		}
		if err != nil || !proto.Equal(m, again.Message) {
			t.Errorf("the round trip changed %v to %v, %v", m, again, err)
		}
	})
}
