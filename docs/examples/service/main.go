// Command service is a whole service. Start it on several machines, with your team's variables:
//
//   - One replica leads, and runs the scheduler.
//   - All replicas divide the 16 shards of an outbox evenly.
//   - Any replica serves "POST /orders/42/ship", under the lock of that order.
//
// On SIGTERM a replica stops its work, finishes its requests, and gives up each key when the work under it
// has ended. LISTEN_ADDR sets the address for requests.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
)

const (
	shardCount = 16
	// batchSize is the number of steps in one batch of a shard, such as its messages and the mark that they are sent.
	batchSize = 3
	// stepTimeout limits a step of a batch. It is below the 7.5 seconds that a shard's worker has to stop in an outage.
	stepTimeout = 5 * time.Second
	// orderWait is how long a request waits for another one on the same order.
	orderWait = 5 * time.Second
	// drainTime is how long requests may go on after SIGTERM. Closing the client can take 5 seconds more,
	// which still fits the 30 seconds that Kubernetes allows.
	drainTime = 20 * time.Second
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", cmp.Or(os.Getenv("LISTEN_ADDR"), "localhost:8080"))
	if err != nil {
		log.Fatal(err)
	}
	if err := serve(ctx, listener, printStep); err != nil {
		log.Fatal(err)
	}
}

// step is one short piece of work under a key, such as a transaction. Give the token to the database's fence.
type step func(ctx context.Context, key string, token uint64) error

// printStep stands in for your work.
func printStep(_ context.Context, key string, token uint64) error {
	fmt.Printf("writing %s with token %d\n", key, token)
	time.Sleep(250 * time.Millisecond)
	return nil
}

// serve runs one replica until ctx ends.
func serve(ctx context.Context, listener net.Listener, write step) error {
	locks, err := client.NewFromEnv(client.WithIndependentCallers()) // Requests do not wait for each other.
	if err != nil {
		return err
	}
	defer func() {
		// This runs last. It tells the requests that outlast drainTime to stop.
		if err := locks.Close(context.Background()); err != nil {
			log.Print(err)
		}
	}()

	scheduler, err := election.New(locks, "billing/scheduler")
	if err != nil {
		return err
	}
	outbox, err := election.NewSpread(locks, "billing/outbox", shardKeys())
	if err != nil {
		return err
	}

	// Both log their errors and try again. Both begin to stop when ctx ends, and their stop functions wait for that.
	stopScheduler := scheduler.Start(ctx, func(ctx context.Context) error { return repeat(ctx, "billing/scheduler", write) })
	defer stopScheduler()
	stopOutbox := outbox.Start(ctx, func(ctx context.Context, key string) error { return relay(ctx, key, write) })
	defer stopOutbox()

	routes := http.NewServeMux()
	routes.Handle("POST /orders/{id}/ship", shipOrder(locks, write))
	return serveHTTP(ctx, listener, routes)
}

func shardKeys() (keys []string) {
	for shard := range shardCount {
		keys = append(keys, fmt.Sprint("billing/outbox/", shard))
	}
	return keys
}

// repeat works until the key is lost, or the replica is told to give it up.
func repeat(ctx context.Context, key string, write step) error {
	for {
		if err := client.Check(ctx); err != nil {
			return err
		}
		if err := write(ctx, key, client.TokenFrom(ctx)); err != nil {
			return err
		}
	}
}

// relay works on a shard in batches. It finishes its batch at a handover, because the next worker would
// repeat an unfinished one. After a loss, it stops within the batch.
func relay(term context.Context, shard string, write step) error {
	ctx := context.WithoutCancel(term) // A handover ends only term.
	for client.Check(term) == nil {
		for range batchSize {
			if err := client.Check(ctx); err != nil {
				return err // The lock is lost.
			}
			limited, cancel := context.WithTimeout(ctx, stepTimeout)
			err := write(limited, shard, client.TokenFrom(ctx))
			cancel()
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func shipOrder(locks *client.Client, write step) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 63)
		if err != nil {
			http.Error(w, "the order must be a number", http.StatusBadRequest)
			return
		}

		key := fmt.Sprint("billing/orders/", id) // The number makes the key, because 042 is the same order as 42.
		err = locks.Do(r.Context(), key, func(ctx context.Context) error {
			return write(ctx, key, client.TokenFrom(ctx))
		}, client.WithWait(orderWait))

		switch {
		case err == nil:
			w.WriteHeader(http.StatusNoContent)
		case errors.Is(err, client.ErrTimeout):
			http.Error(w, "the order is busy; try again", http.StatusConflict)
		case r.Context().Err() != nil: // The caller has left.
		default:
			log.Print(err)
			http.Error(w, "the order may not have been shipped", http.StatusServiceUnavailable)
		}
	}
}

// serveHTTP serves until ctx ends, and then waits for the running requests.
func serveHTTP(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()

	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}

	drain, cancel := context.WithTimeout(context.Background(), drainTime)
	defer cancel()
	return server.Shutdown(drain)
}
