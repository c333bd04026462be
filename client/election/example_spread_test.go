package election_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

func ExampleSpread() {
	server := locktest.Start()
	defer server.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	var served sync.WaitGroup
	served.Add(16)
	go func() {
		served.Wait()
		fmt.Println("a lone replica serves all 16 shards")
		stop() // stands in for a signal
	}()
	fmt.Println(relayOutbox(ctx, server.NewClient(), func(ctx context.Context, _ string, _ uint64) error {
		served.Done()
		<-ctx.Done()
		return nil
	}))
	// Output:
	// a lone replica serves all 16 shards
	// context canceled
}

func relayOutbox(ctx context.Context, locks *client.Client, sendBatch func(context.Context, string, uint64) error) error {
	shards := make([]string, 16)
	for i := range shards {
		shards[i] = fmt.Sprintf("billing/outbox/%d", i)
	}
	outbox, err := election.NewSpread(locks, "billing/outbox", shards,
		election.WithErrorHandler(func(err error) { log.Print(err) }))
	if err != nil {
		return err
	}
	return outbox.Run(ctx, func(ctx context.Context, shard string) error {
		for {
			if err := client.Check(ctx); err != nil {
				return err // The shard moves, its lock is lost, or the program stops.
			}
			if err := sendBatch(ctx, shard, client.TokenFrom(ctx)); err != nil {
				return err
			}
		}
	})
}
