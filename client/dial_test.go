package client

import (
	"context"
	"io"
	"net"
	"testing"
	"time"
)

// The router's mutex pauses the round. That needs real time, because virtual time stands still while a goroutine
// waits for a mutex.
func TestRoundThatWasPausedUntilItsTimeoutIsNotUnanswered(t *testing.T) {
	t.Parallel()
	const pausedAddr = "paused.test:7301"
	accepted := make(chan net.Conn, 1)
	c, err := New([]string{"a.test"}, WithDialTimeout(5*time.Millisecond), WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		if addr != pausedAddr {
			return nil, net.ErrClosed
		}
		sock, server := net.Pipe()
		accepted <- server
		return sock, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(t.Context()) }()

	l := &link{client: c, addr: pausedAddr, target: pausedAddr, ctx: t.Context()}
	for range 20 { // After the pause, the round sees its half time and its failure in a random order.
		c.router.mu.Lock()
		go func() {
			_, _ = io.Copy(io.Discard, <-accepted) // This ends at the timeout, which closes the socket.
			c.router.mu.Unlock()
		}()
		if _, unanswered, err := l.connect(); err == nil || unanswered {
			t.Fatalf("got unanswered=%t and the error %v, want false and a timeout", unanswered, err)
		}
	}
}

func TestTwoCallsRecallLinkBeforeItWakes(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	l := &link{asideEnded: ended}
	l.requestDial()
	l.requestDial()
	select {
	case <-ended:
	default:
		t.Error("the link still stands aside")
	}
}
