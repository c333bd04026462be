package recipes

import (
	"context"
	"errors"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

// scheduleDigest is the recipe of docs/use/go-client.md.
func scheduleDigest(scheduler gocron.Scheduler, locks *client.Client, sendDigest func(context.Context) error) error {
	task := gocron.NewTask(func(ctx context.Context) {
		err := locks.Do(ctx, "billing/digest", sendDigest, client.WithoutWait(), client.WithAtLeast(5*time.Minute))
		if err != nil && !errors.Is(err, client.ErrHeld) {
			log.Print("the digest failed: ", err) // gocron would drop a returned error.
		}
	})
	_, err := scheduler.NewJob(gocron.CronJob("CRON_TZ=UTC 0 7 * * *", false), task)
	return err
}

// fleet is a lock server with replicas that all schedule the digest.
type fleet struct {
	*locktest.Server
	t   *testing.T
	log strings.Builder
}

// beforeSeven runs a test in virtual time, from one minute before the digest is due.
func beforeSeven(t *testing.T, test func(t *testing.T, f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(7*time.Hour - time.Minute) // Virtual time begins at midnight in UTC.
		f := &fleet{Server: locktest.New(t, locktest.WithSystemClock()), t: t}
		log.SetOutput(&f.log)
		defer log.SetOutput(os.Stderr)
		test(t, f)
	})
}

func (f *fleet) startReplica(sendDigest func(context.Context) error) gocron.Scheduler {
	scheduler, err := gocron.NewScheduler()
	must(f.t, err)
	must(f.t, scheduleDigest(scheduler, f.NewClient(), sendDigest))
	scheduler.Start()
	return scheduler
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestGocronRunsTheJobOnOneReplicaWithAToken(t *testing.T) {
	beforeSeven(t, func(t *testing.T, f *fleet) {
		var runs atomic.Int32
		sendDigest := func(ctx context.Context) error {
			runs.Add(1)
			if client.TokenFrom(ctx) == 0 {
				t.Error("the job has no token")
			}
			return nil
		}
		var last gocron.Scheduler
		for range 3 {
			last = f.startReplica(sendDigest)
			defer last.Shutdown()
		}

		pass(2 * time.Minute)
		must(t, last.Jobs()[0].RunNow()) // This replica's clock is a minute late.
		pass(time.Minute)
		if runs.Load() != 1 || f.log.Len() > 0 {
			t.Errorf("got %d runs and the log %q, want one run and no log", runs.Load(), &f.log)
		}
	})
}

func TestGocronJobIsToldOfALoss(t *testing.T) {
	beforeSeven(t, func(t *testing.T, f *fleet) {
		defer f.startReplica(func(ctx context.Context) error {
			<-ctx.Done()
			return client.Check(ctx)
		}).Shutdown()

		pass(2 * time.Minute)
		f.Lose("billing/digest")
		pass(time.Second)
		if got := f.log.String(); !strings.Contains(got, "the digest failed") || !strings.Contains(got, "lost") {
			t.Errorf("got the log %q, want the loss", got)
		}
	})
}

func TestGocronShutdownStopsTheJobAndWaitsForIt(t *testing.T) {
	beforeSeven(t, func(t *testing.T, f *fleet) {
		var stopped atomic.Bool
		scheduler := f.startReplica(func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			stopped.Store(true)
			return nil
		})

		pass(10 * time.Minute) // The at-least time is over.
		must(t, scheduler.Shutdown())
		if !stopped.Load() {
			t.Error("the job outlived the shutdown")
		}
		synctest.Wait()
		f.Hold("billing/digest") // It fails unless the key is free.
	})
}
