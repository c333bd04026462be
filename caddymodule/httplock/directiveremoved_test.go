package httplock

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
)

func TestRequestThatAnOperatorRemovesGets403AndDoesNotQueueAgain(t *testing.T) {
	l := newLab(t, "lock k")
	_, finish := l.hold("/")
	waiting := l.get("/waiting")
	l.awaitKey("k", 1, 1)

	_, queue, _ := l.node().Lock("k")
	_, err := l.node().RemoveWaiter("k", queue[0].ID, replication.Requester{})
	l.must(err)
	if got := waiting.want(403).body; !strings.Contains(got, "operator has removed") {
		t.Errorf("got %q, want the cause", got)
	}
	l.awaitKey("k", 1, 0)
	finish()
}
