package oplog

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
)

const shards = 64

// frame is an encoded frame with its decoder and expected value.
type frame struct {
	name  string
	bytes []byte
	want  any
	read  func(body []byte) (any, error)
	// hasPayload reports whether the bytes after the header belong to the frame.
	hasPayload bool
}

func readAs[T any](read func([]byte) (T, error)) func([]byte) (any, error) {
	return func(body []byte) (any, error) {
		f, err := read(body)
		return f, err
	}
}

func readSnapshot(body []byte) (SnapshotFrame, error) { return ReadSnapshot(body, shards) }

// frames returns frames of every kind, with minimal and maximal values.
func frames() []frame {
	const top, last = uint64(MaxGeneration), uint64(math.MaxUint64)
	largest := Position{Generation: top, Index: last, LogID: last, SyncingGeneration: top, SyncedShards: math.MaxInt32}
	joins := []JoinFrame{{}, {Generation: 7, Position: Position{Generation: 5, Index: 300}}, {last, top, largest, true}}
	acks := []AckFrame{{}, {Generation: 7, Index: 1, Complete: true}, {top, last, false}}
	begins := []BeginFrame{{}, {Resume: true}, {AckEachFrame: true}, {last, top, last, last, true, true}}
	ends := []EndFrame{{}, {largest}}
	entries := []EntriesFrame{{Raw: []byte{}}, {top, last, []byte("entries")}}
	snapshots := []SnapshotFrame{
		{Records: []byte{}}, {First: true, Records: []byte("r")}, {Last: true, Records: []byte("r")},
		{top, last, shards - 1, true, true, []byte("records")},
	}
	var all []frame
	for _, f := range joins {
		all = append(all, frame{"join", AppendJoin(nil, f), f, readAs(ReadJoin), false})
	}
	for _, f := range acks {
		all = append(all, frame{"ack", AppendAck(nil, f), f, readAs(ReadAck), false})
	}
	for _, f := range begins {
		all = append(all, frame{"begin", AppendBegin(nil, f), f, readAs(ReadBegin), false})
	}
	for _, f := range ends {
		all = append(all, frame{"end", AppendEnd(nil, f), f, readAs(ReadEnd), false})
	}
	for _, f := range entries {
		buf := append(AppendEntriesHead(nil, f.Generation, f.First), f.Raw...)
		all = append(all, frame{"entries", buf, f, readAs(ReadEntries), true})
	}
	for _, f := range snapshots {
		buf := append(AppendSnapshotHead(nil, &f), f.Records...)
		all = append(all, frame{"snapshot", buf, f, readAs(readSnapshot), true})
	}
	return all
}

func TestFramesRoundTrip(t *testing.T) {
	kinds := map[string]Kind{"join": Join, "ack": Ack, "begin": Begin, "end": End, "entries": Entries, "snapshot": Snapshot}
	for _, f := range frames() {
		if Kind(f.bytes[0]) != kinds[f.name] {
			t.Errorf("%s begins with %q", f.name, f.bytes[0])
		}
		if got, err := f.read(f.bytes[1:]); err != nil || !reflect.DeepEqual(got, f.want) {
			t.Errorf("%s: got %+v (%v), want %+v", f.name, got, err, f.want)
		}
	}
}

func TestTruncatedOrPaddedFramesAreMalformed(t *testing.T) {
	for _, f := range frames() {
		head := f.bytes[1:]
		if f.hasPayload {
			rest := reflect.ValueOf(f.want)
			head = head[:len(head)-rest.Field(rest.NumField()-1).Len()]
		} else if _, err := f.read(append(head[:len(head):len(head)], 0)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s %+v with a trailing byte: got %v, want ErrMalformed", f.name, f.want, err)
		}
		for n := range head {
			if _, err := f.read(head[:n]); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s %+v truncated to %d bytes: got %v, want ErrMalformed", f.name, f.want, n, err)
			}
		}
	}
}

func TestFramesWithNumbersOutOfRangeAreMalformed(t *testing.T) {
	const beyond = MaxGeneration + 1
	for name, read := range map[string]func() error{
		"join": func() error {
			_, err := ReadJoin(AppendJoin(nil, JoinFrame{Generation: beyond})[1:])
			return err
		},
		"the position in a join": func() error {
			_, err := ReadJoin(AppendJoin(nil, JoinFrame{Position: Position{SyncingGeneration: beyond}})[1:])
			return err
		},
		"ack": func() error {
			_, err := ReadAck(AppendAck(nil, AckFrame{Generation: beyond})[1:])
			return err
		},
		"begin": func() error {
			_, err := ReadBegin(AppendBegin(nil, BeginFrame{Generation: beyond})[1:])
			return err
		},
		"end": func() error {
			_, err := ReadEnd(AppendEnd(nil, EndFrame{Position{Generation: beyond}})[1:])
			return err
		},
		"entries": func() error {
			_, err := ReadEntries(AppendEntriesHead(nil, beyond, 1)[1:])
			return err
		},
		"snapshot shard": func() error {
			_, err := readSnapshot(AppendSnapshotHead(nil, &SnapshotFrame{Shard: shards})[1:])
			return err
		},
	} {
		if err := read(); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
}

func TestControlMessages(t *testing.T) {
	type message struct{ Known, Unknown string }
	frame := AppendControl([]byte("before"), message{"a", "b"})[len("before"):]
	var got struct{ Known, Missing string }
	if err := ReadControl(frame[1:], &got); Kind(frame[0]) != Control || err != nil || got.Known != "a" || got.Missing != "" {
		t.Errorf("%q is read as %+v: %v", frame, got, err)
	}
	for _, body := range []string{"", "{", `{"Known":1}`, `{} {}`, "\x00", `{"Known":"` + strings.Repeat("a", maxControl) + `"}`} {
		if err := ReadControl([]byte(body), &got); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: got %v, want ErrMalformed", body, err)
		}
	}
}
