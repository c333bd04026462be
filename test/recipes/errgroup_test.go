package recipes

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

// exportAll is the recipe of docs/use/blocks.md.
func exportAll(ctx context.Context, locks *client.Client, tables []string, export func(context.Context, string) error) error {
	return locks.Do(ctx, "billing/export", func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(4)
		for _, table := range tables {
			group.Go(func() error {
				if err := client.Check(ctx); err != nil {
					return err
				}
				return export(ctx, table)
			})
		}
		return group.Wait()
	})
}

func TestErrgroupStartsNoStepAfterALossAndWaitsForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := locktest.New(t, locktest.WithSystemClock())
		time.AfterFunc(1500*time.Millisecond, func() { server.Lose("billing/export") })

		var begun, ended atomic.Int32
		err := exportAll(t.Context(), server.NewClient(), make([]string, 20), func(context.Context, string) error {
			begun.Add(1)
			time.Sleep(time.Second)
			ended.Add(1)
			return nil
		})
		if !errors.Is(err, client.ErrLost) || begun.Load() != 8 || ended.Load() != 8 {
			t.Errorf("got %v after %d steps had begun and %d had ended, want the loss after 8", err, begun.Load(), ended.Load())
		}
	})
}
