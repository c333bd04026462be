package session

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestReadersDoNotPassAWriterWhoseOldConnectionIsClosed(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.configure(func(o *config.Options) { o.MaxConnectionAge, o.ReconnectGrace = time.Hour, time.Hour })
	reader := h.connect()
	reader.Acquire("30/*", "k")
	writer, conn := h.serve(nodetest.Pipe())
	writer.Call("H anna............ 1")
	writer.Send("A#1 30 0 k")
	writer.Expect("P", "P")

	conn.age.askedAt = 1
	conn.replaceIfOld(conn.age.askedAt.Add(conn.options().ClientTimeout), h.Env.Wall())
	writer.HangUp()
	h.awaitConns(1)
	if got := reader.Call("A 30/* try k"); !strings.HasPrefix(got, "T ") {
		t.Errorf("got %q, want the reader to stay behind the writer", got)
	}
}
