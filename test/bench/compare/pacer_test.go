package main

import (
	"slices"
	"testing"
	"time"
)

// recordingConn records the lines written to it.
type recordingConn struct {
	loopedConn
	lines []string
}

func (w *recordingConn) Write(line []byte) (int, error) {
	w.lines = append(w.lines, string(line))
	return len(line), nil
}

// Dropping ticks after a stall would hide the latency of the stall.
func TestPacedConnLosesNoTick(t *testing.T) {
	t.Parallel()
	var sent recordingConn
	conn := &pacedConn{loopedConn: &sent}
	for _, step := range []struct {
		write string // "" is a tick
		want  []string
	}{
		{"A 1", nil},
		{"", []string{"A 1"}},
		{"", []string{"A 1"}}, // Two ticks arrive before the release.
		{"", []string{"A 1"}},
		{"R 1", []string{"A 1", "R 1"}},
		{"A 2", []string{"A 1", "R 1", "A 2"}},
		{"R 2", []string{"A 1", "R 1", "A 2", "R 2"}},
		{"A 3", []string{"A 1", "R 1", "A 2", "R 2", "A 3"}},
		{"A 4", []string{"A 1", "R 1", "A 2", "R 2", "A 3"}},
	} {
		if step.write == "" {
			conn.tick()
		} else if n, err := conn.Write([]byte(step.write)); n != len(step.write) || err != nil {
			t.Fatal(n, err)
		}
		if !slices.Equal(sent.lines, step.want) {
			t.Fatalf("after %q: sent %q, want %q", step.write, sent.lines, step.want)
		}
	}
}

// timingConn reports the time of each write.
type timingConn struct {
	loopedConn
	sent chan time.Time
}

func (f timingConn) Write(line []byte) (int, error) {
	f.sent <- time.Now()
	return len(line), nil
}

func TestNoAcquireIsSentBeforeItIsDue(t *testing.T) {
	t.Parallel()
	const first, interval = 20 * time.Millisecond, 5 * time.Millisecond
	var p pacer
	sent := make(chan time.Time, 10)
	for range 2 {
		p.conns = append(p.conns, &pacedConn{loopedConn: timingConn{sent: sent}})
	}
	began := time.Now()
	switch err := p.start(began.Add(first), interval); err {
	case nil:
	case errNoEventLoop:
		t.Skip(err)
	default:
		t.Fatal(err)
	}
	defer p.stop()
	for i := range cap(sent) {
		if _, err := p.conns[i%2].Write([]byte("A")); err != nil {
			t.Fatal(err)
		}
		if due := began.Add(first + time.Duration(i)*interval); (<-sent).Before(due) {
			t.Errorf("acquire %d was sent before it was due", i)
		}
	}
}
