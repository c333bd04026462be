package election_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

func Example() {
	server := locktest.Start()
	defer server.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	fmt.Println(leadScheduler(ctx, server.NewClient(), func(_ context.Context, token uint64) error {
		fmt.Println("scheduling with a token:", token > 0)
		stop() // stands in for a signal
		return nil
	}))
	// Output:
	// scheduling with a token: true
	// context canceled
}

func leadScheduler(ctx context.Context, locks *client.Client, schedule func(context.Context, uint64) error) error {
	scheduler, err := election.New(locks, "billing/scheduler",
		election.WithErrorHandler(func(err error) { log.Print(err) }))
	if err != nil {
		return err
	}
	return scheduler.Run(ctx, func(ctx context.Context) error {
		for {
			if err := client.Check(ctx); err != nil {
				return err // The term is over, or the program stops.
			}
			if err := schedule(ctx, client.TokenFrom(ctx)); err != nil {
				return err
			}
		}
	})
}

func ExampleElection_Run() {
	server := locktest.Start()
	defer server.Close()
	scheduler, err := election.New(server.NewClient(), "billing/scheduler", election.WithInterval(10*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}

	terms := 0
	err = scheduler.Run(context.Background(), func(ctx context.Context) error {
		terms++
		fmt.Println("leading in term", terms)
		if terms == 1 {
			server.Lose("billing/scheduler")
			<-ctx.Done()
		}
		return nil
	})
	fmt.Println("stepped down:", err)
	// Output:
	// leading in term 1
	// leading in term 2
	// stepped down: <nil>
}

func ExampleElection_Observe() {
	server := locktest.Start()
	defer server.Close()
	ctx, locks := context.Background(), server.NewClient(client.WithName("blue"))
	scheduler, err := election.New(locks, "billing/scheduler", election.WithInterval(10*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	term, err := scheduler.Campaign(ctx)
	if err != nil {
		log.Fatal(err)
	}

	for leader, err := range scheduler.Observe(ctx) {
		if err != nil {
			fmt.Println(err)
			break
		}
		name, _, _ := strings.Cut(leader.Name, "@") // The host follows.
		fmt.Println(name, "leads")
		if err := term.Resign(ctx); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// blue leads
	// the election has no leader
}

// A follower finds its leader's address.
func ExampleWithNote() {
	server := locktest.Start()
	defer server.Close()
	replica := func(address string) *election.Election {
		scheduler, err := election.New(server.NewClient(), "billing/scheduler", election.WithNote(address))
		if err != nil {
			log.Fatal(err)
		}
		return scheduler
	}

	ctx := context.Background()
	if _, err := replica("https://10.0.3.17:8080").Campaign(ctx); err != nil {
		log.Fatal(err)
	}
	leader, err := replica("https://10.0.3.18:8080").Leader(ctx)
	fmt.Println(leader.Note, err)
	// Output: https://10.0.3.17:8080 <nil>
}
