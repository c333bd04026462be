package main

import (
	"slices"
	"testing"
	"time"
)

// written is a connection that remembers what was sent.
type written struct {
	loopedConn
	lines []string
}

func (w *written) Write(line []byte) (int, error) {
	w.lines = append(w.lines, string(line))
	return len(line), nil
}

// A schedule that starts anew after a pause would hide what was late.
func TestAnAcquireWaitsForATickAndNoTickIsLost(t *testing.T) {
	t.Parallel()
	var sent written
	conn := &pacedConn{loopedConn: &sent}
	for _, step := range []struct {
		does string // "" is a tick
		want []string
	}{
		{"A 1", nil},
		{"", []string{"A 1"}},
		{"", []string{"A 1"}}, // It comes before the release,
		{"", []string{"A 1"}}, // and so does the one after it.
		{"R 1", []string{"A 1", "R 1"}},
		{"A 2", []string{"A 1", "R 1", "A 2"}},
		{"R 2", []string{"A 1", "R 1", "A 2", "R 2"}},
		{"A 3", []string{"A 1", "R 1", "A 2", "R 2", "A 3"}},
		{"A 4", []string{"A 1", "R 1", "A 2", "R 2", "A 3"}},
	} {
		if step.does == "" {
			conn.tick()
		} else if n, err := conn.Write([]byte(step.does)); n != len(step.does) || err != nil {
			t.Fatal(n, err)
		}
		if !slices.Equal(sent.lines, step.want) {
			t.Fatalf("after %q it has sent %q, want %q", step.does, sent.lines, step.want)
		}
	}
}

// flushes tells of each line that is sent.
type flushes struct {
	loopedConn
	sent chan time.Time
}

func (f flushes) Write(line []byte) (int, error) {
	f.sent <- time.Now()
	return len(line), nil
}

func TestNoAcquireIsSentBeforeItIsDue(t *testing.T) {
	t.Parallel()
	const first, interval = 20 * time.Millisecond, 5 * time.Millisecond
	var p pacer
	sent := make(chan time.Time, 10)
	for range 2 {
		p.conns = append(p.conns, &pacedConn{loopedConn: flushes{sent: sent}})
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
