package election_test

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

func ExampleSpread() {
	server := locktest.Start()
	defer server.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	outbox = new(messageTable)
	outbox.unsent.Add(16)
	go func() {
		outbox.unsent.Wait()
		fmt.Println("a lone replica serves all 16 shards")
		stop() // stands in for a signal
	}()
	fmt.Println(serve(ctx, server.NewClient()))
	// Output:
	// a lone replica serves all 16 shards
	// context canceled
}

func serve(ctx context.Context, locks *client.Client) error {
	shards := make([]string, 16)
	for i := range shards {
		shards[i] = fmt.Sprintf("billing/outbox/%d", i)
	}
	spread, err := election.NewSpread(locks, "billing/outbox", shards,
		election.WithErrorHandler(func(err error) { log.Print(err) }))
	if err != nil {
		return err
	}
	return spread.Run(ctx, relay)
}

func relay(term context.Context, shard string) error {
	ctx := context.WithoutCancel(term) // A handover ends only term.
	for client.Check(term) == nil {
		batch, err := outbox.Next(term, shard)
		if err != nil {
			return err
		}
		for _, message := range batch {
			if err := client.Check(ctx); err != nil {
				return err // The lock is lost.
			}
			if err := outbox.Send(ctx, message, client.TokenFrom(ctx)); err != nil {
				return err
			}
		}
		if err := outbox.MarkSent(ctx, batch, client.TokenFrom(ctx)); err != nil {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
	return nil
}

var outbox *messageTable

// messageTable stands in for your table, and has one message in each shard. Give each of your calls a
// timeout of a few seconds.
type messageTable struct {
	unsent sync.WaitGroup
	sent   sync.Map
}

func (m *messageTable) Next(_ context.Context, shard string) ([]string, error) {
	message := "the message of " + shard
	if _, isSent := m.sent.Load(message); isSent {
		return nil, nil
	}
	return []string{message}, nil
}

func (*messageTable) Send(context.Context, string, uint64) error { return nil }

func (m *messageTable) MarkSent(_ context.Context, batch []string, _ uint64) error {
	for _, message := range batch {
		m.sent.Store(message, true)
		m.unsent.Done()
	}
	return nil
}
