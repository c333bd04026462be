package client_test

import (
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestNoteWithInvalidUTF8IsRejectedBeforeItIsSent(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		_, err := c.Acquire(t.Context(), "k", client.WithNote("\xff"))
		checkSays(t, err, "invalid note: it is not valid UTF-8")
		checkEqual(t, "acquires", len(fx.requests(wire.OpAcquire)), 0)
	})
}

func TestPhraseOfAHolderOrWaiterEndsWithItsNote(t *testing.T) {
	t.Parallel()
	h := client.Holder{Holders: 2, Note: "a\x1b\"é"}
	checkEqual(t, "holder", h.String(), `held by an unnamed client for less than 1 s, and by 1 more, note: "a\x1b\"é"`)
	h.Waiting = true
	checkEqual(t, "waiter", h.String(), `blocked by an earlier waiter: an unnamed client has waited for less than 1 s, note: "a\x1b\"é"`)
}
