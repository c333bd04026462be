package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

func TestEndlessNestedAcquireWarnsOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		var log logRecorder
		c := fx.client([]string{nodeA}, logTo(log.add))
		fx.hold("foreign", time.Minute)
		fx.acquire(c, "k")
		fx.acquireAsync(t.Context(), c, "foreign")
		_, err := c.TryAcquire(t.Context(), "k")
		checkSays(t, err, "held by this client")
		time.Sleep(time.Second)
		checkEqual(t, "warnings without a nested wait", log.count("not reentrant"), 0)
		fx.acquireAsync(t.Context(), c, "k")
		time.Sleep(time.Second)
		checkEqual(t, "warnings", log.count("not reentrant"), 1)
		fx.acquireAsync(t.Context(), c, "k")
		time.Sleep(time.Second)
		checkEqual(t, "warnings", log.count("not reentrant"), 1)
		checkIs(t, c.Close(t.Context()), nil)
		fx.free("foreign")
	})
}

func TestTimeoutSaysWhetherThisClientHoldsKey(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.acquire(c, "k")
		_, err := c.Acquire(t.Context(), "k", client.WithWait(time.Millisecond))
		checkIs(t, err, client.ErrTimeout)
		checkSays(t, err, "held by this client")
		_, err = c.Acquire(fx.timeout(time.Second), "k")
		checkIs(t, err, context.DeadlineExceeded)
		checkSays(t, err, "held by this client")
		_, err = fx.client([]string{nodeA}).Acquire(t.Context(), "k", client.WithWait(time.Millisecond))
		checkEqual(t, "another client blames itself", strings.Contains(fmt.Sprint(err), "this client"), false)
	})
}
