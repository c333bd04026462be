package peer

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"
)

// nextFrame reads until a frame is complete.
func nextFrame(r *frameReader, stream io.Reader) (frame []byte, err error) {
	for frame == nil && err == nil {
		if frame, err = r.next(); frame == nil && err == nil {
			err = r.read(stream.Read)
		}
	}
	return frame, err
}

func FuzzFrames(f *testing.F) {
	f.Add(AppendFrame(AppendFrame(nil, []byte("a")), []byte("bc")))
	f.Add(AppendFrame(nil, nil))
	f.Add([]byte{0, 0, 0})
	f.Add([]byte{255, 255, 255, 255, 0})
	f.Add(AppendFrame(nil, make([]byte, 5000))[:4000])
	f.Fuzz(func(t *testing.T, stream []byte) {
		frames, parts := frameReader{}, iotest.DataErrReader(iotest.HalfReader(bytes.NewReader(stream)))
		var again []byte
		for {
			frame, err := nextFrame(&frames, parts)
			if err != nil {
				if err == io.EOF != (len(again) == len(stream)) {
					t.Errorf("consumed %d of %d bytes and got %v, want EOF exactly at the end", len(again), len(stream), err)
				}
				break
			}
			if len(frame) == 0 || len(frame) > MaxFrame {
				t.Errorf("got a frame of %d bytes, want 1 to MaxFrame", len(frame))
			}
			again = AppendFrame(again, frame)
		}
		if !bytes.HasPrefix(stream, again) {
			t.Error("the frames differ from the stream")
		}
		if cap(frames.buf) > maxKeptBuffer {
			t.Errorf("kept a buffer of %d bytes, want at most maxKeptBuffer", cap(frames.buf))
		}
	})
}

func TestBeginAndEndFrameMatchAppendFrame(t *testing.T) {
	t.Parallel()
	buf := []byte("before")
	start := len(buf)
	buf = append(BeginFrame(buf), "payload"...)
	buf = EndFrame(buf, start)
	if want := AppendFrame([]byte("before"), []byte("payload")); !bytes.Equal(buf, want) {
		t.Errorf("got %q, want %q", buf, want)
	}
}

func TestLargeReadBufferIsDropped(t *testing.T) {
	t.Parallel()
	stream := bytes.NewReader(AppendFrame(AppendFrame(nil, make([]byte, MaxFrame)), []byte("small")))
	var frames frameReader
	for _, want := range []int{MaxFrame, 5} {
		if frame, err := nextFrame(&frames, stream); err != nil || len(frame) != want {
			t.Fatalf("got %d bytes, %v; want %d", len(frame), err, want)
		}
	}
	if cap(frames.buf) > maxKeptBuffer {
		t.Errorf("kept a buffer of %d bytes, want at most maxKeptBuffer", cap(frames.buf))
	}
}
