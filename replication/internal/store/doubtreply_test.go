package store_test

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestWaitingNodeTellsTheTimeLeftOnlyToClientsThatWantDetails(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, replication.JournalFsync, losses["a flipped bit"])
		time.Sleep(10 * time.Second)
		plain, detailed := h.Connect(), h.Connect()
		plain.Call("K 0 can facts")
		detailed.Call("K 0 can facts details")

		for request, want := range map[string]string{
			"A 30 try k": "E A not-ready k", "A 30 0 k": "E A not-ready k", "K 0 ready -": "E K not-ready -",
		} {
			if got := plain.Call(request); got != want {
				t.Errorf("%s: got %q, want %q", request, got, want)
			}
			var reply wire.Reply
			line := detailed.Call(request)
			left := wire.Doubt(h.Node.Status().Doubt.Wait)
			if err := wire.ParseReply([]byte(line), &reply); err != nil || reply.Details.Explain(reply.Code) != error(left) {
				t.Errorf("%s: got %q, want not-ready with a doubt of %s", request, line, time.Duration(left))
			}
		}
	})
}
