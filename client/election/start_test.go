package election_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestStartReportsEachFailureAndCampaignsAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		results, reports := make(chan error), make(chan error)
		e := newElection(t, server.NewClient(), election.WithErrorHandler(func(err error) { reports <- err }))
		stop := e.Start(t.Context(), func(context.Context) error { return <-results })
		defer stop()

		// These errors would end the election if they were about its own lock.
		began := time.Now()
		for _, failure := range []error{client.ErrClosed, client.CodeDenied, context.Canceled} {
			results <- failure
			want(t, <-reports, failure)

			_, err := e.Leader(t.Context())
			want(t, err, election.ErrNoLeader)
		}

		results <- nil
		if took := time.Since(began).Round(time.Millisecond); took != 3*election.DefaultInterval {
			t.Errorf("three failures took %s, want three intervals", took)
		}
	})
}

func TestStopWaitsForTheLeaderAndResignsWithoutAReport(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		e := newElection(t, server.NewClient(), election.WithErrorHandler(func(err error) { t.Error(err) }))
		stop := e.Start(t.Context(), func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(time.Minute)
			return ctx.Err()
		})

		server.Advance(time.Second)
		_, err := e.Leader(t.Context())
		want(t, err, nil)

		stop()
		_, err = e.Leader(t.Context())
		want(t, err, election.ErrNoLeader)
	})
}

// This test redirects the default logger, so it must not run in parallel.
func TestStartWithoutAHandlerLogsFailuresAndRefusals(t *testing.T) {
	var own, standard strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&standard)

	synctest.Test(t, func(t *testing.T) {
		server := locktest.New(t, locktest.WithSystemClock())
		logging := server.NewClient(client.WithLogger(slog.New(slog.NewTextHandler(&own, nil))))
		fail := func(context.Context) error { return errors.New("no database") }

		stopFailing := newElection(t, logging).Start(t.Context(), fail)
		stopRefused := newElection(t, server.NewClient(), election.WithLease(1000*time.Hour)).Start(t.Context(), fail)
		server.Advance(2500 * time.Millisecond)
		stopFailing()
		stopRefused()
	})

	if strings.Count(own.String(), "no database") != 3 {
		t.Errorf("the client's log has %q, want three failures", own.String())
	}
	if strings.Count(standard.String(), "leaves the election") != 1 {
		t.Errorf("the default log has %q, want one refusal", standard.String())
	}
}
