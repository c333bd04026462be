package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/caddylock/caddylock/client"
)

func connect() *client.Client {
	locks, err := client.New([]string{os.Getenv("LOCK_ADDR")}) // one address, or several with commas
	if err != nil {
		log.Fatal(err)
	}
	return locks
}

// Readers run side by side. A writer omits the option and runs alone.
func ExampleShared() {
	ctx, locks := context.Background(), connect()
	defer locks.Close(ctx)
	readCatalog := func(context.Context) error { return nil }

	err := locks.Do(ctx, "catalog", readCatalog, client.Shared())
	fmt.Println(err)
	// Output: <nil>
}

// At most five exports run at a time, across all machines.
func ExampleLimit() {
	ctx, locks := context.Background(), connect()
	defer locks.Close(ctx)
	export := func(context.Context) error { return nil }

	err := locks.Do(ctx, "exports", export, client.Limit(5))
	fmt.Println(err)
	// Output: <nil>
}

// A transfer locks both accounts. A transfer in the other direction cannot deadlock with it.
func ExampleClient_DoAll() {
	ctx, locks := context.Background(), connect()
	defer locks.Close(ctx)
	from, to := "accounts/9", "accounts/7"
	transfer := func(context.Context, uint64, uint64) error { return nil }

	err := locks.DoAll(ctx, []string{from, to}, func(ctx context.Context) error {
		return transfer(ctx, client.TokenFor(ctx, from), client.TokenFor(ctx, to))
	}, client.WithWait(time.Minute))
	fmt.Println(err)
	// Output: <nil>
}

// Every machine starts the job at about the same time, and one runs it.
func ExampleWithAtLeast() {
	ctx, locks := context.Background(), connect()
	defer locks.Close(ctx)
	sendDigest := func(context.Context) error { return nil }

	err := locks.Do(ctx, "billing/digest", sendDigest, client.WithoutWait(),
		client.WithAtLeast(5*time.Minute), client.WithAtMost(time.Hour))
	if errors.Is(err, client.ErrHeld) {
		err = nil // another machine runs the job, or has just run it
	}
	fmt.Println(err)
	// Output: <nil>
}
