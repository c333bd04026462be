package client_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

// pastSilentNameServer is how long a lookup takes if the first name server is silent.
const pastSilentNameServer = 5*time.Second + 10*time.Millisecond

func TestFirstCallOutlastsSlowLookup(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithLookupTime(pastSilentNameServer, fx.dial))
		_, err := c.TryAcquire(t.Context(), "k")
		checkIs(t, err, nil)
	})
}

func TestClientConnectsAfterSlowLookupAlthoughCallsGiveUp(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithLookupTime(pastSilentNameServer, fx.dial), client.WithUnavailableAfter(0))
		_, err := c.TryAcquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		time.Sleep(2 * time.Second)
		checkEqual(t, "connections", c.Stats().Connections, 2)
	})
}

func TestOnlySlowLookupExtendsOnlyDefaultTimes(t *testing.T) {
	t.Parallel()
	const second, lookupFailed = time.Second, "timed out looking up the host's name"
	hanging := func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for name, test := range map[string]struct {
		lookup  time.Duration
		mode    dialMode
		options []client.Option
		after   time.Duration
		text    string
	}{
		"no name server":                {time.Hour, dialAccepted, nil, 8 * second, lookupFailed},
		"slow lookup, silent server":    {2 * second, dialHangs, nil, 8 * second, "no connection within 8s"},
		"slow lookup, refusing server":  {2 * second, dialRefused, nil, 5 * second, "refused"},
		"quick lookup, silent server":   {second / 2, dialHangs, nil, 5 * second, "no connection within 5s"},
		"quick lookup, frozen server":   {second / 2, dialBlackholed, nil, 5 * second, "no connection within 5s"},
		"quick lookup, refusing server": {second / 2, dialRefused, nil, 5 * second, "refused"},

		"a set dial timeout": {time.Hour, dialAccepted, []client.Option{client.WithDialTimeout(5 * second)}, 5 * second, lookupFailed},
		"a set search":       {time.Hour, dialAccepted, []client.Option{client.WithUnavailableAfter(5 * second)}, 5 * second, lookupFailed},
		"a custom dialer":    {0, dialAccepted, []client.Option{client.WithDialer(hanging)}, 5 * second, "no connection within 5s"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.setDialMode(nodeA, test.mode)
				began := time.Now()
				c := fx.client([]string{nodeA}, append([]client.Option{client.WithLookupTime(test.lookup, fx.dial)}, test.options...)...)
				_, err := c.TryAcquire(t.Context(), "k")

				checkIs(t, err, client.ErrUnavailable)
				checkEqual(t, "time until the error", time.Since(began), test.after)
				if !strings.Contains(err.Error(), test.text) {
					t.Errorf("got %q, want %q in it", err, test.text)
				}
			})
		})
	}
}

func TestDefaultDialerReportsEndOfLookup(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	lookedUp := false
	conn, err := client.DialNetwork(t.Context(), "tcp", listener.Addr().String(), func() { lookedUp = true })
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	checkEqual(t, "lookup reported", lookedUp, true)
}
