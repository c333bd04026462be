package replication

import (
	"context"

	"github.com/caddylock/caddylock/replication/internal/history"
)

// Answerer answers a question that a peer has passed to [Node.Ask]. The peer has proved that it knows
// the cluster's secret. Calls may be concurrent.
type Answerer func(ctx context.Context, n *Node, question []byte) []byte

// Ask returns what the [Answerer] of a peer makes of a question, which must not be empty. A peer without
// an Answerer returns nothing. The peer may get the question twice.
func (n *Node) Ask(ctx context.Context, peer string, question []byte) ([]byte, error) {
	return n.relaysOut.Ask(ctx, peer, question)
}

func (n *Node) answer(ctx context.Context, question []byte) []byte {
	if history.IsQuestion(question) {
		return n.history.Answer(question, history.PageBytes)
	}
	if answer := *n.answerer.Load(); answer != nil {
		return answer(ctx, n, question)
	}
	return nil
}
