// Leader is stopped during its term, and its successor takes over.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
)

func main() {
	ctx := context.Background()
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}

	candidate, err := election.New(locks, "leader")
	if err != nil {
		log.Fatal(err)
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	err = candidate.Run(running, func(term context.Context) error {
		stop()
		<-term.Done()
		return term.Err()
	})
	fmt.Println("run:", err)

	_, err = locks.Acquire(ctx, "leader", client.WithWait(3*time.Second))
	fmt.Println("successor:", err)
	fmt.Println("close:", locks.Close(ctx))
}

// > run: context canceled
// > successor: <nil>
// > close: <nil>
