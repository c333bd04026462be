package caddymodule

import (
	"context"
	"os"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/inflight"
	"github.com/caddylock/caddylock/replication"
)

// minGrace is what an exit leaves of grace_period for the requests that began while the node waited.
const minGrace = time.Second

// exit tells the front ends that the process is exiting.
type exit struct {
	// began ends when the exit begins. alone ends then too, unless another node can take over.
	began, alone     context.Context
	begin, markAlone context.CancelFunc
	// stopping ends when the exit no longer waits for answers.
	stopping     context.Context
	markStopping context.CancelFunc
}

func newExit() *exit {
	e := new(exit)
	e.began, e.begin = context.WithCancel(context.Background())
	e.alone, e.markAlone = context.WithCancel(context.Background())
	e.stopping, e.markStopping = context.WithCancel(context.Background())
	return e
}

// shutdown stops the node while apps are still running, because the process is exiting.
//
// A node that has a successor hands off at once, and the requests of its process follow. Any other
// node first serves those requests to their end. It does so here, before Caddy closes a listener,
// because it would otherwise expire the leases of holders that cannot reach it.
func (h *host) shutdown() error {
	h.exit.begin()
	app, alone := h.atExit()
	if alone {
		h.exit.markAlone()
		app.awaitAnswers()
	}

	h.exit.markStopping()
	switch {
	case app == nil:
		return nil
	case alone && inflight.OnNode.Tunnels.Load() > 0:
		h.stopAfterTunnels(app.settings.shutdownTimeout)
		return nil
	default:
		err := h.stopNode(app.settings.shutdownTimeout)
		caddy.OnExit(func(context.Context) { exitIfFailed(err) })
		return err
	}
}

// exitIfFailed ends the process with an error if the node's stop has failed, because its locks may be lost. Caddy
// would only log that. Call it from [caddy.OnExit], when all apps have stopped.
func exitIfFailed(stopErr error) {
	if stopErr != nil {
		os.Exit(caddy.ExitCodeFailedQuit)
	}
}

// atExit returns the app whose options apply, or nil if the node does not run. It also reports
// whether the node is single, or the last one of its cluster.
func (h *host) atExit() (app *App, alone bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fileLock == nil {
		return nil, false
	}

	node := h.node.Load()
	single := len(clusterApp(h.apps).settings.cluster.Peers) < 2
	return newest(h.apps), single || node.Serving() && len(node.Status().Linked) == 0
}

func (h *host) stopNode(timeout time.Duration) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.shutdownLocked(timeout)
}

// awaitAnswers waits for the requests that use the node, for as long as Caddy would.
func (a *App) awaitAnswers() {
	answers := &inflight.OnNode.Answers
	if answers.Load() == 0 {
		return
	}
	a.logQueue.Logger(a.settings.log).Info("the node stops when the HTTP requests under its locks have ended",
		zap.String("event", "awaiting-requests"), zap.Int64("requests", answers.Load()))

	ctx, end := a.spendGracePeriod()
	defer end()
	if a.settings.options.Journal == replication.JournalOff {
		// Only the stop saves the locks, so it must come before a service manager kills the process.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, a.settings.shutdownTimeout/2)
		defer cancel()
	}
	answers.Await(ctx)
}

// spendGracePeriod returns a context that ends after the HTTP app's grace_period, if it has one.
// end deducts the time that has passed, so that Caddy does not grant it a second time.
//
// Reliance: The HTTP app reads its GracePeriod only when it stops. See
// TestProcessExitKeepsTheSlotOfARequestBeyondTheGracePeriod.
func (a *App) spendGracePeriod() (_ context.Context, end func()) {
	module, _ := a.ctx.AppIfConfigured("http")
	httpApp, ok := module.(*caddyhttp.App)
	if !ok || httpApp.GracePeriod <= 0 {
		return context.Background(), func() {}
	}

	grace := time.Duration(httpApp.GracePeriod)
	deadline := time.Now().Add(grace)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	return ctx, func() {
		cancel()
		httpApp.GracePeriod = caddy.Duration(max(time.Until(deadline), min(grace, minGrace)))
	}
}

// stopAfterTunnels lets the exit go on, so that Caddy closes the WebSockets and they release their
// locks. The node waits only half of timeout for that, because its listeners close too.
func (h *host) stopAfterTunnels(timeout time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.awaitsTunnels = true

	stopped := make(chan error, 1)
	caddy.OnExit(func(context.Context) { exitIfFailed(<-stopped) })
	go func() {
		began := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), timeout/2)
		defer cancel()

		inflight.OnNode.Tunnels.Await(ctx)
		stopped <- h.stopNode(max(timeout/2, timeout-time.Since(began))) // The node logs its errors.
	}()
}
