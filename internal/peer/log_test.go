package peer

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/test/poll"
)

func TestLogLimitsStrangersFromOneHost(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	n := w.newNode(t, "a", "b")
	n.start()
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			for _, line := range []string{
				"PEER " + fmt.Sprint(i),
				"PEER 1-1 \x1b[2J a " + newRandom() + " " + newRandom(),
				"PEER" + strings.Repeat("y", maxLine),
				hello{1, 1, fmt.Sprintf("n%d", i), "a", newRandom(), newRandom()}.String(),
				hello{1, 1, "a", "a", newRandom(), newRandom()}.String(),
				hello{1, 1, "b", fmt.Sprint(i), newRandom(), newRandom()}.String(),
				hello{7, 8, "b", "a", newRandom(), newRandom()}.String(),
				hello{1, 1, "b", "a", newRandom(), newRandom()}.String() + "\nPROOF " + strings.Repeat("0", 64),
			} {
				stranger := w.connect(t, "a")
				_, _ = stranger.Write([]byte(line + "\n"))
				stranger.expectClosed()
			}
		})
	}
	all.Wait()
	poll.Until(t, "all are served", func() bool { return len(n.accepts()) == 160 })
	if n.logs.Len() > 10 {
		t.Errorf("got %d log lines, want at most 10", n.logs.Len())
	}
	for _, line := range n.logs.All() {
		if text := fmt.Sprint(line.Message, line.ContextMap()); strings.Contains(text, secret) || strings.Contains(text, "\x1b") {
			t.Errorf("logged the secret or a control character: %q", text)
		}
	}
	if n.linked("b") != 0 {
		t.Error("a link came up, want none")
	}
}

func TestLogLimitsStrangersFromManyHosts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.DebugLevel)
		log := zap.New(core)
		r := newLimitedLog()
		for i := range 1000 {
			r.stranger(log, fmt.Sprint(i), handshakeTimeout)
			r.stranger(log, "the same", handshakeTimeout)
		}
		before := logs.Len()
		time.Sleep(2 * time.Minute)
		if left := logs.FilterMessage(linesSuppressed.message).Len(); before > 200 || left != 2 {
			t.Errorf("got %d lines and %d summaries, want at most 200 and exactly 2", before, left)
		}
		r.peer(log, "b", rejectedHere(codeSecret))
		r.peer(log, "b", rejectedHere(codeSecret))
		r.peer(log, "b", rejectedHere(codeVersion))
		if logs.FilterField(zap.String("peer", "b")).Len() != 2 {
			t.Error("want one line for each of the peer's two problems")
		}
	})
}
