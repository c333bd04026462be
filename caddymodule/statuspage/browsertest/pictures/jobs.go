package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/caddylock/caddylock/client"
)

// A job holds its key and rests in turn, each for about the given time.
type job struct {
	name, key  string
	hold, rest time.Duration
}

// anyGPU stands for any one of gpus.
const anyGPU = "gpu/*"

var gpus = []string{"gpu/0", "gpu/1", "gpu/2", "gpu/3"}

var jobs = []job{
	{"backup", "db/ledger", 20 * time.Second, 25 * time.Second},
	{"invoices", "db/ledger", 13 * time.Second, 8 * time.Second},
	{"export", "db/ledger", 12 * time.Second, 12 * time.Second},
	{"deploy-api", "deploy/prod", 9 * time.Second, 2 * time.Second},
	{"deploy-web", "deploy/prod", 7 * time.Second, 2 * time.Second},
	{"deploy-docs", "deploy/prod", 4 * time.Second, 6 * time.Second},
	{"indexer", "search/index", 6 * time.Second, time.Second},
	{"importer", "search/index", 5 * time.Second, time.Second},
	{"newsletter", "mail/outbox", 8 * time.Second, time.Second},
	{"receipts", "mail/outbox", 3 * time.Second, time.Second},
	{"train", anyGPU, 30 * time.Second, time.Second},
	{"tune", anyGPU, 25 * time.Second, time.Second},
	{"embed", anyGPU, 12 * time.Second, time.Second},
	{"render", anyGPU, 15 * time.Second, time.Second},
	{"evaluate", anyGPU, 18 * time.Second, time.Second},
	{"transcribe", anyGPU, 10 * time.Second, time.Second},
	{"checkout", "stock/42", 20 * time.Millisecond, 20 * time.Millisecond},
	{"restock", "stock/42", 400 * time.Millisecond, 3 * time.Second},
	{"scheduler", "leader/scheduler", time.Hour, time.Second},
}

// repeat runs the job until it fails or ctx ends.
func (j job) repeat(ctx context.Context) error {
	locks, err := client.New([]string{"127.0.0.1:7301", "127.0.0.1:7302", "127.0.0.1:7303"}, client.WithName(j.name))
	if err != nil {
		return err
	}
	defer func() { _ = locks.Close(ctx) }()

	for {
		if err := sleepAbout(ctx, j.rest); err != nil {
			return err
		}
		if err := j.run(ctx, locks); err != nil {
			return fmt.Errorf("running the job %s: %w", j.name, err)
		}
	}
}

func (j job) run(ctx context.Context, locks *client.Client) error {
	work := func(ctx context.Context) error { return sleepAbout(ctx, j.hold) }
	if j.key == anyGPU {
		return locks.DoAny(ctx, gpus, work, client.WithWaitForever())
	}
	return locks.Do(ctx, j.key, work, client.WithWaitForever())
}

func sleepAbout(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d*3/4 + rand.N(d/2)): // #nosec G404 -- the jitter is no secret
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
