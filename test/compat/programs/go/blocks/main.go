// Blocks counts under a lock, lets a block fail, and runs a scheduled job once.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/caddylock/caddylock/client"
)

func main() {
	ctx := context.Background()
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}

	count := 0
	increment := func(context.Context) error {
		before := count
		time.Sleep(time.Millisecond)
		count = before + 1
		return nil
	}
	var callers sync.WaitGroup
	for range 40 {
		callers.Go(func() { _ = locks.Do(ctx, "counter", increment) })
	}
	callers.Wait()
	fmt.Println("count:", count)

	err = locks.Do(ctx, "job", func(ctx context.Context) error {
		_, err := locks.Acquire(ctx, "job", client.WithWait(100*time.Millisecond))
		return err
	})
	fmt.Println("timed out:", errors.Is(err, client.ErrTimeout))

	for range 2 {
		err = locks.Do(ctx, "job", increment, client.WithoutWait(), client.WithAtLeast(5*time.Minute))
		fmt.Println("count:", count, "skipped:", errors.Is(err, client.ErrHeld))
	}
	fmt.Println("close:", locks.Close(ctx))
}

// > count: 40
// > timed out: true
// > count: 41 skipped: false
// > count: 41 skipped: true
// > close: <nil>
