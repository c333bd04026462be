// Command report is an application that makes its own lock client. report_test.go shows how to test it.
package main

import (
	"context"
	"log"
	"time"

	"github.com/caddylock/caddylock/client"
)

const key = "billing/report"

func main() {
	if err := report(context.Background(), send); err != nil {
		log.Fatal(err)
	}
}

// report runs work on one machine, at most once a minute.
func report(ctx context.Context, work func(context.Context) error) error {
	locks, err := client.NewFromEnv()
	if err != nil {
		return err
	}
	defer func() { _ = locks.Close(ctx) }()
	return locks.Do(ctx, key, work, client.WithWait(100*time.Millisecond), client.WithAtLeast(time.Minute))
}

func send(context.Context) error {
	log.Print("sent the report")
	return nil
}
