package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/fence"
)

// A process creates one client and runs each critical section with Do.
func Example() {
	ctx := context.Background()
	writeReport := func(context.Context, uint64) error { return nil }

	locks, err := client.NewFromEnv() // reads LOCK_ADDR, and the variables for TLS and the access token
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background()) // releases all held locks

	err = locks.Do(ctx, "billing/reports/daily", func(ctx context.Context) error {
		// ctx ends if the lock is lost, so pass it to all the work.
		return writeReport(ctx, client.TokenFrom(ctx))
	}, client.WithWait(time.Minute))
	fmt.Println(err)
	// Output: <nil>
}

// The error of Do shows whether the work ran, and whether it held the lock throughout.
func ExampleClient_Do() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())

	// ctx ends when the lock is lost, so pass it to everything that the work calls.
	err = locks.Do(context.Background(), "reports/daily", func(ctx context.Context) error {
		fmt.Println("writing the report")
		return client.Check(ctx)
	}, client.WithWait(time.Minute))

	switch {
	case errors.Is(err, client.ErrTimeout):
		fmt.Println("the key was held for the whole minute")
	case errors.Is(err, client.ErrLost):
		fmt.Println("another holder may have overlapped:", err)
	case err != nil:
		fmt.Println("not written:", err)
	}
	// Output: writing the report
}

// Long work checks its lock before each step.
func ExampleCheck() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())
	ctx, invoices := context.Background(), []string{"2041", "2042"}
	send := func(_ context.Context, invoice string) error {
		fmt.Println("sent", invoice)
		return nil
	}

	err = locks.Do(ctx, "billing/invoices", func(ctx context.Context) error {
		for _, invoice := range invoices {
			if err := client.Check(ctx); err != nil {
				return err
			}
			if err := send(ctx, invoice); err != nil {
				return err
			}
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// sent 2041
	// sent 2042
	// <nil>
}

// One of many machines does the work, and the others skip it.
func ExampleClient_TryAcquire() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())

	ctx := context.Background()
	lock, err := locks.TryAcquire(ctx, "billing/backup")
	switch {
	case err == nil:
		defer lock.Release(ctx)
		fmt.Println("making the backup")
	case errors.Is(err, client.ErrHeld):
		fmt.Println("another machine is making the backup")
	default:
		fmt.Println("cannot acquire the lock:", err)
	}

	// Meanwhile, every other attempt fails.
	_, err = locks.TryAcquire(ctx, "billing/backup")
	fmt.Println(errors.Is(err, client.ErrHeld))
	// Output:
	// making the backup
	// true
}

// During long work the client renews the lock in the background. The lock's context ends if the
// lock is lost anyway.
func ExampleLock_Context() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())

	// If this program dies, the key is free within 10 seconds. In return, the lock is lost if the
	// servers are unreachable for that long.
	lock, err := locks.Acquire(context.Background(), "videos/7", client.WithLease(10*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	encode := func(ctx context.Context, part int) error {
		fmt.Println("part", part) // hours may pass here
		return client.Check(ctx)
	}
	for part := 1; part <= 3; part++ {
		if err := encode(lock.Context(), part); err != nil {
			fmt.Println("stopped:", err)
			break
		}
	}
	if err := lock.Release(context.Background()); errors.Is(err, client.ErrLost) {
		fmt.Println("another holder may have overlapped:", err)
	}
	// Output:
	// part 1
	// part 2
	// part 3
}

// Done reports a lost lock. Here the lock is released by its token, as an operator might do, and
// the next renewal detects the loss.
func ExampleLock_Done() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())

	ctx := context.Background()
	lock, err := locks.Acquire(ctx, "videos/8", client.WithLease(300*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	if err := locks.Release(ctx, lock.Key(), lock.Token()); err != nil && !errors.Is(err, client.ErrNotHeld) {
		log.Fatal(err)
	}

	frames := make(chan string)
	for {
		select {
		case frame := <-frames:
			fmt.Println(frame)
		case <-lock.Done():
			fmt.Println("lost:", errors.Is(lock.Err(), client.ErrLost))
			return
		}
	}
	// Output: lost: true
}

// A holder is paused and loses its lock, and the next holder writes. The resource then rejects the
// late write of the first holder.
func Example_fencedWrite() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())

	// The guard belongs to the resource. For a database use fence.SQL, and for an HTTP service
	// fence.Handler.
	var guard fence.Memory
	var status string
	write := func(token uint64, text string) error {
		return guard.Do("orders/42", token, func() error {
			status = text
			return nil
		})
	}

	// The first holder does not renew, as if it were paused.
	ctx := context.Background()
	paused, err := locks.Acquire(ctx, "orders/42", client.WithLease(10*time.Millisecond), client.WithoutRenewal())
	if err != nil {
		log.Fatal(err)
	}
	// The next holder gets the lock when the first lease expires.
	err = locks.Do(ctx, "orders/42", func(ctx context.Context) error {
		return write(client.TokenFrom(ctx), "shipped")
	})
	fmt.Println("next:", err)
	// The first holder resumes.
	err = write(paused.Token(), "cancelled")
	fmt.Println("paused:", errors.Is(err, fence.ErrStale))
	fmt.Println("the order is", status)
	// Output:
	// next: <nil>
	// paused: true
	// the order is shipped
}

// A leader steps down when it gets a signal or loses the lock. After a signal it releases the lock,
// so the next leader takes over at once.
func Example_leader() {
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(context.Background())

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	lead := func(ctx context.Context) error {
		fmt.Println("leading")
		stop() // stands in for a signal
		<-ctx.Done()
		fmt.Println("stepping down")
		return nil
	}
	for ctx.Err() == nil {
		err := locks.Do(ctx, "leader/scheduler", lead, client.WithLease(10*time.Second))
		if err != nil && ctx.Err() == nil {
			log.Print("not leading: ", err) // the lock was lost, or no server is available
			time.Sleep(time.Second)
		}
	}
	// Output:
	// leading
	// stepping down
}
