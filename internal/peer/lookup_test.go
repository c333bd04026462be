package peer

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// lookUp plays a slow lookup. It fails with the error that a [net.Dialer] would return.
func lookUp(ctx context.Context, takes time.Duration) error {
	select {
	case <-time.After(takes):
		return nil
	case <-ctx.Done():
		timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
		return &net.OpError{Op: "dial", Err: &net.DNSError{UnwrapErr: ctx.Err(), Err: "no answer", IsTimeout: timedOut}}
	}
}

func TestOnlyADialAfterASlowLookupGetsExtraTime(t *testing.T) {
	t.Parallel()
	const second = time.Second
	refuses := func(context.Context) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	dropsPackets := func(ctx context.Context) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	isFrozen := func(context.Context) (net.Conn, error) {
		here, _ := net.Pipe()
		return here, nil
	}
	isUnknown := func(context.Context) (net.Conn, error) { return nil, &net.DNSError{IsNotFound: true} }
	type result struct {
		reason Failure
		took   time.Duration
	}
	for name, c := range map[string]struct {
		lookups []time.Duration // of each dial
		peer    func(context.Context) (net.Conn, error)
		want    []result
	}{
		"working DNS, a vanished peer": {[]time.Duration{0, 0}, dropsPackets, []result{{Silent, 2 * second}, {Silent, 2 * second}}},
		"working DNS, a frozen peer":   {[]time.Duration{0, 0}, isFrozen, []result{{Silent, 2 * second}, {Silent, 2 * second}}},
		"an unknown name":              {[]time.Duration{0, never}, isUnknown, []result{{Unresolved, 0}, {Unresolved, 2 * second}}},
		"one silent name server":       {[]time.Duration{5 * second, 5 * second}, refuses, []result{{Unresolved, 2 * second}, {Refused, 5 * second}}},
		"two silent name servers":      {[]time.Duration{10 * second, 10 * second}, refuses, []result{{Unresolved, 2 * second}, {Refused, 10 * second}}},
		"no name server":               {[]time.Duration{never, never, never}, refuses, []result{{Unresolved, 2 * second}, {Unresolved, 12 * second}, {Unresolved, 12 * second}}},
		"mended DNS, a vanished peer":  {[]time.Duration{never, 0, 0}, dropsPackets, []result{{Unresolved, 2 * second}, {Silent, 12 * second}, {Silent, 2 * second}}},
		"mended DNS, a frozen peer":    {[]time.Duration{never, 0}, isFrozen, []result{{Unresolved, 2 * second}, {Silent, 2 * second}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				handler := newRecorder()
				links := New(handler)
				defer links.Close()
				d := newDialler(links, &slot{addr: "b"})
				var got []result
				for _, lookup := range c.lookups {
					dial := func(ctx context.Context, _ string) (net.Conn, error) {
						if err := lookUp(ctx, lookup); err != nil {
							return nil, err
						}
						return c.peer(ctx)
					}
					links.Configure(Config{Self: "a", Secrets: []string{secret}, Dial: dial})
					began := time.Now()
					d.attempt()
					got = append(got, result{handler.failed()[len(got)].reason, time.Since(began)})
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("got %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestNodesLinkAlthoughEveryLookupOutlastsTheTimeout(t *testing.T) {
	t.Parallel()
	w, nodes := clusterOf(t, "a", "b")
	a, b := nodes[0], nodes[1]
	b.failDials.Store(true)
	a.cfg.Redial = time.Millisecond
	a.cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if deadline, _ := ctx.Deadline(); time.Until(deadline) <= a.cfg.Timeout {
			return nil, &net.DNSError{IsTimeout: true}
		}
		return w.dial(ctx, addr)
	}
	b.start()
	a.start()
	poll.Until(t, "a has a link", func() bool { return a.link("b") != nil })
}

// ExtraTime must recognize the error that a real dial returns.
func TestDialWhoseLookupTimesOutEarnsExtraTime(t *testing.T) {
	t.Parallel()
	silent := func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	dialer := net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: silent}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := dialer.DialContext(ctx, "tcp", "peer.invalid:7301")
	if got := ExtraTime(err); got != slowLookupTime {
		t.Errorf("got %s after the error %v, want %s", got, err, slowLookupTime)
	}
}
