package commands

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/caddylock/caddylock/client"
)

const (
	// noticeOnTerminal is how long a command waits before it tells a user who is watching.
	noticeOnTerminal = time.Second
	// noticeInLog is longer, so that a short wait under cron causes no mail.
	noticeInLog = 5 * time.Second
	// noticeInterval is how often a command then looks for a new reason to wait.
	noticeInterval = time.Second
	// noticeLookupTimeout is how long a notice waits for a server's answer.
	noticeLookupTimeout = 2 * time.Second
	// lastLookupLead is how long before the end of --wait a pool's waiter asks what blocks it.
	lastLookupLead = time.Second
)

// noticeDelay returns how long a wait lasts before the user is told, or 0 for never.
func noticeDelay(f *acquireFlags, c *connection) time.Duration {
	switch {
	case f.quiet || f.try:
		return 0
	case c.verbose || term.IsTerminal(int(c.sys.Stderr.Fd())):
		return noticeOnTerminal
	}
	return noticeInLog
}

// printNotices says what keeps the request waiting, until ctx ends. It prints one line for each key, one
// for each outage, and one for a server in doubt. It asks a server only when it has something to say, because
// thousands may wait.
func (r *request) printNotices(ctx context.Context, locks *client.Client) {
	keys := r.awaitedKeys()
	awaited := func() string { return keys[min(int(r.granted.Load()), len(keys)-1)] }
	toldOfKey := make(map[string]bool)
	toldOfOutage := false
	toldOfDoubt := false

	for pause := r.noticeAfter; ; pause = noticeInterval {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		key := awaited()
		if doubt := private.Doubt(locks); doubt != nil {
			if !toldOfDoubt {
				r.connection.sys.PrintStderr(fmt.Sprintf("waiting for %q; %v", key, doubt))
			}
			toldOfDoubt = true
			toldOfOutage = true
			continue
		}

		served := locks.Stats().Active > 0
		if served && toldOfKey[key] && !toldOfOutage {
			continue
		}
		if !served && toldOfOutage {
			continue
		}

		notice, answered := r.describeWait(ctx, locks, key)
		if notice == "" || ctx.Err() != nil || awaited() != key {
			continue
		}

		told := toldOfOutage
		if answered {
			told = toldOfKey[key]
			toldOfKey[key] = true
		}
		toldOfOutage = !answered
		if !told {
			r.connection.sys.PrintStderr(notice)
		}
	}
}

// describeWait says why the request waits for key, and reports whether a server answered. The notice
// is empty if the reason is unknown.
func (r *request) describeWait(ctx context.Context, locks *client.Client, key string) (notice string, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, noticeLookupTimeout)
	defer cancel()
	waiting, err := waitingOf(ctx, locks, key)
	unavailable, isOutage := errors.AsType[*client.UnavailableError](err)

	switch {
	case waiting.Place > 0:
		return "waiting for " + waiting.Description, true
	case private.Doubt(locks) != nil: // It has a notice of its own.
		return "", false
	case isOutage && r.outlastsOutages():
		return fmt.Sprintf("waiting for %q; %v; a queued command keeps waiting", key, unavailable), false
	case isOutage:
		return fmt.Sprintf("waiting for %q; %v", key, unavailable), false
	case errors.Is(err, context.DeadlineExceeded) && locks.Stats().Active == 0:
		return fmt.Sprintf("waiting for %q; no lock server is active", key), false
	}
	return "", false
}

// watchPoolWait asks the server to describe a wait for a pool shortly before it times out, because afterwards
// the server has forgotten the waiter. stop returns the description, or "" if there is none.
func (r *request) watchPoolWait(ctx context.Context, locks *client.Client) (stop func() string) {
	if !r.flags.isPool() || r.flags.wait == 0 || r.flags.quiet {
		return func() string { return "" }
	}

	ctx, cancel := context.WithCancel(ctx)
	var waiting client.Waiting
	var lookup sync.WaitGroup
	lookup.Go(func() {
		select {
		case <-ctx.Done():
		case <-time.After(r.flags.wait - min(lastLookupLead, r.flags.wait/2)):
			waiting, _ = waitingOf(ctx, locks, r.awaitedKeys()[0]) // The answer only improves an error.
		}
	})
	return func() string {
		cancel()
		lookup.Wait()
		return waiting.Description
	}
}
