package peer

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"testing"
	"testing/iotest"
	"time"
)

// scripted is a connection on which everything has been said already.
type scripted struct {
	in  *bytes.Reader
	out bytes.Buffer
}

func (c *scripted) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *scripted) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *scripted) Close() error                     { return nil }
func (c *scripted) LocalAddr() net.Addr              { return nil }
func (c *scripted) RemoteAddr() net.Addr             { return nil }
func (c *scripted) SetDeadline(time.Time) error      { return nil }
func (c *scripted) SetReadDeadline(time.Time) error  { return nil }
func (c *scripted) SetWriteDeadline(time.Time) error { return nil }

func FuzzAccept(f *testing.F) {
	good := hello{1, 1, "b", "a", newRandom(), newRandom()}.String()
	for _, seed := range []string{
		"", "PEER", "PEER\n", good, good + "\n", good + "\nPROOF 00\n", good + "\nPEER 1\n",
		"PEER 2-3 x\n", "PEER 1-1 a a 0123456789abcdef 0123456789abcdef\n", "PEER 1-1     \n", "PEER refused secret\n",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, said []byte) {
		w := newWitness()
		ls := New(w)
		defer ls.Close()
		ls.Configure(Config{Self: "a", Secrets: []string{secret}})
		// Among the peers, but not dialled.
		set := *ls.settings.Load()
		set.peers = map[string]bool{"b": true}
		ls.settings.Store(&set)
		conn := &scripted{in: bytes.NewReader(said)}
		if err := ls.Accept(conn, nil); err == nil {
			t.Error("accepted")
		}
		if len(w.ups) > 0 {
			t.Error("linked")
		}
		if conn.out.Len() > 2*maxLine || bytes.Contains(conn.out.Bytes(), []byte("PROOF")) {
			t.Errorf("said %q", conn.out.Bytes())
		}
	})
}

func FuzzDial(f *testing.F) {
	good := answer{1, newRandom(), newRandom()}.String()
	for _, seed := range []string{"", "PEER refused secret\n", good + "\n", good + "\nPROOF 00\n", good + "\nPEER refused secret\n", "220 smtp\r\n"} {
		f.Add([]byte(seed))
	}
	set := newSettings(Config{Self: "a", Peers: []string{"b"}, Secrets: []string{secret}})
	f.Fuzz(func(t *testing.T, answers []byte) {
		conn := &scripted{in: bytes.NewReader(answers)}
		hs := handshake{conn: conn, in: bufio.NewReaderSize(conn, maxLine), set: set, mine: newRandom()}
		if _, err := hs.dial("b", func() error { return nil }); err == nil {
			t.Error("linked")
		}
		if conn.out.Len() > 2*maxLine {
			t.Errorf("said %q", conn.out.Bytes())
		}
	})
}

// nextFrame reads until a frame is whole.
func nextFrame(r *received, stream io.Reader) (frame []byte, err error) {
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
		frames, parts := received{}, iotest.DataErrReader(iotest.HalfReader(bytes.NewReader(stream)))
		var again []byte
		for {
			frame, err := nextFrame(&frames, parts)
			if err != nil {
				if err == io.EOF != (len(again) == len(stream)) {
					t.Errorf("%d of %d bytes ended by %v", len(again), len(stream), err)
				}
				break
			}
			if len(frame) == 0 || len(frame) > MaxFrame {
				t.Errorf("a frame of %d bytes", len(frame))
			}
			again = AppendFrame(again, frame)
		}
		if !bytes.HasPrefix(stream, again) {
			t.Error("the frames are not what the stream contained")
		}
		if cap(frames.buf) > keptBuffer {
			t.Errorf("%d bytes are kept", cap(frames.buf))
		}
	})
}

func TestFramesAreBuiltInPlaceAsWell(t *testing.T) {
	t.Parallel()
	buf := []byte("before")
	start := len(buf)
	buf = append(BeginFrame(buf), "payload"...)
	buf = EndFrame(buf, start)
	if want := AppendFrame([]byte("before"), []byte("payload")); !bytes.Equal(buf, want) {
		t.Errorf("%q, want %q", buf, want)
	}
}

func TestALargeFrameIsNotKept(t *testing.T) {
	t.Parallel()
	stream := bytes.NewReader(AppendFrame(AppendFrame(nil, make([]byte, MaxFrame)), []byte("small")))
	var frames received
	for _, want := range []int{MaxFrame, 5} {
		if frame, err := nextFrame(&frames, stream); err != nil || len(frame) != want {
			t.Fatalf("%d bytes, %v", len(frame), err)
		}
	}
	if cap(frames.buf) > keptBuffer {
		t.Errorf("%d bytes are kept", cap(frames.buf))
	}
}
