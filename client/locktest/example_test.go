package locktest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func ExampleServer_Advance() {
	server := locktest.Start() // in a test: locktest.New(t)
	defer server.Close()
	locks := server.NewClient()

	for minute := 0; minute <= 6; minute += 3 {
		err := locks.Do(context.Background(), "sync", func(context.Context) error { return nil },
			client.WithoutWait(), client.WithAtLeast(5*time.Minute))
		fmt.Println("minute", minute, "skipped:", errors.Is(err, client.ErrHeld))
		server.Advance(3 * time.Minute)
	}
	// Output:
	// minute 0 skipped: false
	// minute 3 skipped: true
	// minute 6 skipped: false
}

func ExampleServer_Lose() {
	server := locktest.Start()
	defer server.Close()

	err := server.NewClient().Do(context.Background(), "report", func(ctx context.Context) error {
		server.Lose("report")
		return ctx.Err()
	})
	fmt.Println("lost:", errors.Is(err, client.ErrLost))
	// Output: lost: true
}

func ExampleServer_Hold() {
	server := locktest.Start()
	defer server.Close()

	server.Hold("report")
	result := make(chan error)
	go func() {
		_, err := server.NewClient().Acquire(context.Background(), "report", client.WithWait(time.Minute))
		result <- err
	}()
	server.AwaitWaiters("report", 1)
	server.Advance(time.Minute)
	fmt.Println("timed out:", errors.Is(<-result, client.ErrTimeout))
	// Output: timed out: true
}

func ExampleServer_Disconnect() {
	server := locktest.Start()
	defer server.Close()

	server.Disconnect()
	_, err := server.NewClient().Acquire(context.Background(), "report")
	fmt.Println("unavailable:", errors.Is(err, client.ErrUnavailable))
	// Output: unavailable: true
}
