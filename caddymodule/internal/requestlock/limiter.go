package requestlock

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"
	"unique"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/caddymodule/internal/routing"
)

// Settings are the checked options of a directive, with their defaults applied.
type Settings struct {
	Key *requestkey.Template
	// Note is nil if the requests have none.
	Note *requestkey.Note
	// Limit is the argument of client.Limit.
	Limit int
	// PerUpstream leaves the acquire to [Proxy.Select], which takes the key of one upstream.
	PerUpstream bool
	// Wait is 0 for a try.
	Wait, Lease time.Duration
	// MaxQueue limits the waiters for one key in all processes, unless it is 0.
	MaxQueue int
	// MaxRequests limits the requests that hold or wait in this process.
	MaxRequests int64
	// MaxBody limits the bytes buffered for one request. MaxBuffered limits their total.
	MaxBody, MaxBuffered int64
	// Linger is how long a request that has its lock may go on after its caller has left. A stream goes
	// on only with HoldUntilAnswered.
	Linger            time.Duration
	HoldUntilAnswered bool
	// Pass lets requests pass without a lock if no server answers. FallbackLimit then limits the
	// requests for each key in this process, unless it is 0.
	Pass          bool
	FallbackLimit int

	Servers Servers
	// Node is the node of this process. It is nil if Servers has addresses.
	Node *caddymodule.FrontEnd

	// Place is where the directive stands. LimiterOf returns the limiter of another handler, or nil.
	Place     routing.Place
	LimiterOf func(caddyhttp.MiddlewareHandler) *Limiter
}

// Limiter locks the requests of one directive. It keeps serving after Close, because Caddy cleans
// up a configuration before its last requests have ended.
type Limiter struct {
	Settings
	servers unique.Handle[Servers]
	usage   *usage
	// config is closed when Caddy shuts down the limiter's configuration.
	config <-chan struct{}
	// proxies are those that follow the directive. usage.mu guards them.
	proxies []*Proxy
}

// lastPerUpstream is the newest open limiter with [Settings.PerUpstream]. Caddy provisions handlers in their order.
var lastPerUpstream atomic.Pointer[Limiter]

// New returns a limiter, which connects when its first request arrives. Pair it with Close.
func New(ctx caddy.Context, s Settings) (*Limiter, error) {
	if err := s.Servers.check(); err != nil {
		return nil, err
	}
	if err := registerMetrics(ctx); err != nil {
		return nil, err
	}
	if err := routing.Wrap(ctx, serveArrival); err != nil {
		return nil, err
	}

	l := &Limiter{Settings: s, servers: unique.Make(s.Servers)}
	if ctx.Context != nil {
		l.config = ctx.Done()
	}
	l.joinUsage()
	if s.PerUpstream {
		lastPerUpstream.Store(l)
	}
	join(l.servers).node.Store(s.Node)
	return l, nil
}

// Close applies the limit of the next configuration, and gives up the limiter's share of its client.
func (l *Limiter) Close() {
	lastPerUpstream.CompareAndSwap(l, nil)
	l.usage.retire(l)
	_, _ = usages.Delete(l.usage.id)
	leave(l.servers)
}

// ServeHTTP runs next under the request's lock.
func (l *Limiter) ServeHTTP(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	if v := visitOf(r); v != nil {
		return v.pass(l, w, r, next)
	}
	return serveVisit(l, w, r, next)
}

// keyOf returns the key of a request, from the path as the directive's matcher has seen it: cleaned, and perhaps
// from before a rewrite. Placeholders read the path from u, so it has that value meanwhile.
func (l *Limiter) keyOf(r *http.Request, u *url.URL, shorten bool) (string, error) {
	if !l.Key.Varies() {
		return l.Key.Key(r, replacerOf(r), shorten)
	}

	rewritten := *u
	defer func() { u.Path, u.RawPath, u.RawQuery = rewritten.Path, rewritten.RawPath, rewritten.RawQuery }()
	matched := l.Place.MatchedURL(r)
	if matched != nil {
		u.Path, u.RawPath = matched.Path, matched.RawPath
	}
	if u.Path != "" {
		u.Path = caddyhttp.CleanPath(u.Path, true)
	}

	key, err := l.Key.Key(r, replacerOf(r), shorten)
	if isLacking(err) && matched != nil { // The rewrite may have replaced the query too.
		u.RawQuery = matched.RawQuery
		return l.Key.Key(r, replacerOf(r), shorten)
	}
	return key, err
}

// isLacking reports whether an error of keyOf means that the request lacks a value.
func isLacking(err error) bool { return err != nil && !errors.Is(err, requestkey.ErrRepeated) }

// noteOf returns the note of a request, or "".
func (l *Limiter) noteOf(r *http.Request) string {
	if l.Note == nil {
		return ""
	}
	return l.Note.Text(replacerOf(r))
}

// isOutdated reports whether Caddy has shut down the handlers around the limiter.
func (l *Limiter) isOutdated() bool { return isClosed(l.config) }

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// isExiting reports whether the limiter's only server is about to stop.
func (l *Limiter) isExiting() bool { return l.Node != nil && l.Node.ExitingAlone().Err() != nil }

// untilExit returns a context that also ends when isExiting becomes true.
func (l *Limiter) untilExit(ctx context.Context) (_ context.Context, stop func()) {
	if l.Node == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	unwatch := context.AfterFunc(l.Node.ExitingAlone(), cancel)
	return ctx, func() { unwatch(); cancel() }
}
