package raftlink

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/replication/oplog"
)

func appendMessage(size int) *pb.Message {
	return &pb.Message{
		Type: pb.MsgApp.Enum(), Term: new(uint64(2)), Index: new(uint64(4)),
		Entries: []*pb.Entry{{Index: new(uint64(5)), Data: bytes.Repeat([]byte{7}, size)}},
	}
}

// framesOf returns the frames of the messages, pulled in the smallest pieces.
func framesOf(tb testing.TB, messages ...*pb.Message) (frames [][]byte) {
	var l Link
	for _, m := range messages {
		if err := l.QueueRaft(9, m); err != nil {
			tb.Fatal(err)
		}
	}
	for frame := l.Pull(nil, 1); len(frame) > 0; frame = l.Pull(nil, 1) {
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
	var l Link
	for _, frame := range framesOf(t, want...) {
		cluster, m, err := l.Receive(frame)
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

// The library panics at some of these.
func TestMessagesThatNoPeerSendsAreRefused(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*pb.Message){
		"a local message": func(m *pb.Message) { m.Type = pb.MsgStorageAppendResp.Enum() },
		"a proposal":      func(m *pb.Message) { m.Type = pb.MsgProp.Enum() },
		"no term":         func(m *pb.Message) { m.Term = nil },
		"a gap":           func(m *pb.Message) { m.Index = new(uint64(3)) },
		"responses":       func(m *pb.Message) { m.Responses = []*pb.Message{{}} },
	} {
		m := appendMessage(1)
		spoil(m)
		if _, got, err := new(Link).Receive(framesOf(t, m)[0]); got != nil || !errors.Is(err, oplog.ErrMalformed) {
			t.Errorf("%s: got %v, %v; want ErrMalformed", name, got, err)
		}
	}
}

func FuzzReceive(f *testing.F) {
	f.Add(framesOf(f, appendMessage(3))[0][1:])
	f.Add([]byte{1, 2, 3})
	f.Fuzz(func(t *testing.T, data []byte) {
		_, m, err := new(Link).Receive(append([]byte{frameLast}, data...))
		if err != nil {
			return
		}
		var l Link
		var again *pb.Message
		for _, frame := range framesOf(t, m) {
			_, again, err = l.Receive(frame)
		}
		if err != nil || !proto.Equal(m, again) {
			t.Errorf("the round trip changed %v to %v, %v", m, again, err)
		}
	})
}
