package eventloop

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestNumberOfLoopsFollowsTheLoad(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		load               float64
		inUse, limit, want int
	}{
		"idle":                        {0, 8, 15, 1},
		"nearly full":                 {0.75, 1, 15, 1},
		"full":                        {0.9, 1, 15, 2},
		"relieved by the second loop": {0.75, 2, 15, 2},
		"easy for one loop":           {0.5, 2, 15, 1},
		"many are full":               {7.5, 8, 15, 13},
		"no core to spare":            {2.9, 3, 3, 3},
		"cores were taken away":       {2.9, 3, 0, 1},
	} {
		if got := loopsFor(c.load, c.inUse, c.limit); got != c.want {
			t.Errorf("%s: got %d loops, want %d", name, got, c.want)
		}
	}
}

func TestSocketsAreDealtEvenlyWhenTheNumberOfLoopsChanges(t *testing.T) {
	t.Parallel()
	p := &pool{loops: []*loop{{}, {}, {}}}
	sockets := make([]fdConn, 6)
	for _, want := range [][]int{{2, 2, 2}, {3, 3}, {6}} {
		p.use(len(want))

		got := make([]int, len(want))
		for i := range sockets {
			s := &sockets[i]
			p.deal(s)
			home := s.loop.Load()
			got[slices.Index(p.loops, home)]++

			p.deal(s)
			if s.loop.Load() != home {
				t.Error("a socket moved although the number of loops stayed")
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the loops have %v sockets, want %v", got, want)
		}
	}
}

func TestDeferredDoesNotWaitForSlowOutput(t *testing.T) {
	t.Parallel()
	here, there := movedPair(t)
	flushed := make(chan struct{})
	_, _ = io.WriteString(there, "x")
	here.Serve(func() (more bool) {
		here.Defer(Call(func() { <-flushed }))
		here.Defer(Call(func() { close(flushed) }))
		return false
	})
	await(t, flushed)
}

// The test moves the socket back and forth while it echoes.
func TestMovingSocketLosesNoTurnAndNoOutput(t *testing.T) {
	t.Parallel()
	here, there := movedPair(t)
	_ = there.SetDeadline(time.Now().Add(patience))
	other, err := startLoop(&loops)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer here.Close()
	var inside atomic.Bool
	running.Go(func() {
		here.Serve(func() (more bool) {
			if inside.Swap(true) {
				t.Error("two callbacks overlap")
			}
			defer inside.Store(false)
			buf := make([]byte, 1)
			n, err := here.TryRead(buf)
			if buf[0]%3 == 0 {
				here.(*fdConn).moveTo(other)
			}
			here.Defer(Call(func() { here.TryWrite(buf[:n]) }))
			return err == nil
		})
	})
	for i := range 2000 {
		got := []byte{byte(i)}
		_, _ = there.Write(got)
		here.(*fdConn).moveTo([]*loop{other, loops.start()}[i%2])
		if _, err := there.Read(got); err != nil || got[0] != byte(i) {
			t.Fatalf("echo %d is %v with the error %v", i, got, err)
		}
	}
}
