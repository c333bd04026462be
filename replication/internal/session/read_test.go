package session

import (
	"io"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestClosingConnectionDropsRequestBlockedOnAudit(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	unread, log := io.Pipe()
	h.Trail.Configure(zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(log), zap.InfoLevel)), nil, nil)
	defer func() {
		h.Trail.Configure(zap.NewNop(), nil, nil)
		_ = unread.Close()
		h.Trail.Close()
	}()
	for !h.Trail.Full() {
		h.Trail.RecordRefusal(shards.Operator{}, "filler", nil)
	}
	c, conn := h.serve(nodetest.Pipe())
	c.Expect("P\nA 30 try k", "P") // The ping is answered once the acquire has had to wait.
	for range 3 {
		conn.wakeup <- struct{}{} // a spurious wake-up
	}
	conn.drain()
	if rest, err := io.ReadAll(c.Reader); len(rest) > 0 || err != nil {
		t.Errorf("got %q, %v; want a clean close without a reply", rest, err)
	}
	h.awaitConns(0)
}
