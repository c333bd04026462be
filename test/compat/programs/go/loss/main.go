// Loss works until it learns that its lock was released by its token.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/caddylock/caddylock/client"
)

func main() {
	ctx := context.Background()
	locks, err := client.NewFromEnv()
	if err != nil {
		log.Fatal(err)
	}

	err = locks.Do(ctx, "job", func(work context.Context) error {
		fmt.Println("release:", locks.Release(ctx, "job", client.TokenFrom(work)))
		<-work.Done()
		return work.Err()
	}, client.WithLease(3*time.Second))
	fmt.Println("lost:", errors.Is(err, client.ErrLost))
	fmt.Println("close:", locks.Close(ctx))
}

// > release: <nil>
// > lost: true
// > close: <nil>
