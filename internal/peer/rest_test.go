package peer

import (
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
)

func TestRestingLinkGetsEveryFrameAndItsEnd(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T, []*node){
		"plain": func(*testing.T, []*node) {}, "TLS": overTLS, "without a loop": withoutLoop,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, nodes := clusterOf(t, "a", "b")
			a, b := nodes[0], nodes[1]
			var arrived atomic.Int32
			b.onFrame = func(l *Link, frame []byte) error {
				if want := arrived.Add(1); int32(frame[0]) != want {
					t.Errorf("got frame %d, want %d", frame[0], want)
				}
				l.Rest()
				return nil
			}
			prepare(t, nodes)
			startInOrder(t, nodes...)
			for i := range byte(10) {
				a.send("b", []byte{i + 1})
				poll.Until(t, "the frame arrives", func() bool { return arrived.Load() == int32(i+1) })
			}
			a.send("b", []byte{11})
			a.links.Close()
			poll.Until(t, "the link ends", func() bool { return len(b.ends("a")) > 0 })
			if arrived.Load() != 11 {
				t.Errorf("got %d frames before the link ended, want 11", arrived.Load())
			}
		})
	}
}

func TestOnlyACompleteFrameIsBuffered(t *testing.T) {
	t.Parallel()
	frame := AppendFrame(nil, []byte("frame"))
	for size := range len(frame) + 1 {
		l := Link{in: frameReader{buf: frame, end: size}}
		if got := l.Buffered(); got != (size == len(frame)) {
			t.Errorf("with %d of %d bytes, Buffered is %t", size, len(frame), got)
		}
	}
}
