package httplock

import (
	"fmt"
	"net/http"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/internal/typo"
)

func init() {
	caddy.RegisterModule(new(Directive))
}

// Directive holds a lock around each request, which limits concurrent requests across a fleet.
//
// Requests wait in order of arrival. One that gets no lock in time fails with 429, and one that
// finds no lock server with 503. A lost lock cancels its request. This is a whole configuration:
//
//	llm.example.com {
//		lock /v1/* gpu {
//			limit 4
//			wait 30s
//		}
//		reverse_proxy llm:8000
//	}
//
// The next handler gets the headers `Fencing-Token` and `Fencing-Mode`, and the placeholders
// `{http.lock.token}`, `{http.lock.key}`, `{http.lock.waited}` and `{http.lock.waited_ms}`.
//
// See https://github.com/caddylock/caddylock/blob/main/docs/use/http-limits.md for the manual.
type Directive struct {
	// The key to lock. It begins with fixed text, and may go on with placeholders, as in
	// `account/{http.auth.user.id}`. Their values are escaped, and must not be empty. Required.
	Key string `json:"key,omitempty"`

	// Put a digest of each placeholder's value in the key, so that a secret stays out of logs. The headers
	// `Authorization`, `Proxy-Authorization`, `Cookie`, `X-Api-Key` and `Api-Key` are always hashed. Any other
	// placeholder whose name suggests a credential needs `hash`, `hash_only` or `hash_off`. False is the same as unset.
	Hash bool `json:"hash,omitempty"`

	// Hash only these placeholders of the key, such as `{http.request.uri.query.session_id}`.
	HashOnly []string `json:"hash_only,omitempty"`

	// Leave the values in the key readable, although a name suggests a credential. Default: false.
	HashOff bool `json:"hash_off,omitempty"`

	// The note of each request that holds or waits, as in `{http.auth.user.id} {http.request.uri.path}`.
	// Everyone who may query the key can read it. Default: none.
	Note string `json:"note,omitempty"`

	// How many requests may hold a key at once, up to 1000000. Default: 1.
	Limit int `json:"limit,omitempty"`

	// Apply the limit to each upstream of the following `reverse_proxy`, which needs `lb_policy lock`.
	// A request then holds the key `<key>/<address>` of a free upstream. Default: false.
	PerUpstream bool `json:"per_upstream,omitempty"`

	// Let any number of shared holders hold the key, but no exclusive one. Default: false.
	Shared bool `json:"shared,omitempty"`

	// How long a request waits for the key: a duration, or `try` for not at all. Default: 30s.
	Wait option.DurationOrWord `json:"wait,omitempty"`

	// How long the key stays held after this process has died. The lock is renewed while the request
	// runs. Default: 30s, or the `max_lease` of this process's node if that is shorter.
	Lease caddy.Duration `json:"lease,omitempty"`

	// How many requests may wait for one key, in all processes together. Default: no limit.
	MaxQueue int `json:"max_queue,omitempty"`

	// How many requests may hold or wait in this process, for all keys of this directive. Default:
	// 20000, or more if `limit` and `max_queue` need it. It is lowered to leave half of the
	// `max_keys` and `max_waiters` of this process's node to others.
	MaxRequests int `json:"max_requests,omitempty"`

	// The largest body of a request that must wait, in bytes or as a size such as `10MiB`. Default: three
	// quarters of `max_buffered`, and at least 10 MiB if that fits.
	MaxBody int64 `json:"max_body,omitempty"`

	// How many bytes the bodies of all waiting requests may take. Default: 268435456, or `max_body`
	// if that is greater.
	MaxBuffered int64 `json:"max_buffered,omitempty"`

	// How long a request keeps its slot after its caller has left, while the back end has not answered:
	// a duration, or `off` to cancel it at once. Default: 10m, or no limit with `hold_until_answered`.
	Linger option.DurationOrWord `json:"linger,omitempty"`

	// Let a streamed answer outlast its caller too, until it is complete. Default: false.
	HoldUntilAnswered bool `json:"hold_until_answered,omitempty"`

	// What happens to a request if no lock server answers: `refuse` it with 503, or let it `pass`
	// without a lock. Default: `refuse`.
	Unavailable string `json:"unavailable,omitempty"`

	// How many requests for one key this process runs at once while no lock server answers. It implies
	// `unavailable pass`. Default: no limit.
	FallbackLimit int `json:"fallback_limit,omitempty"`

	// The addresses of the lock servers. Placeholders such as `{env.LOCK_ADDR}` are expanded.
	// Default: the node of this process.
	Servers []string `json:"servers,omitempty"`

	// Connect to the servers with TLS. Default: plain TCP.
	TLS *ServerTLS `json:"tls,omitempty"`

	// Trust the network, and send the access token to other machines without TLS. Default: false.
	TLSOff bool `json:"tls_off,omitempty"`

	// The access token with which this process identifies itself, also to its own node. A
	// placeholder such as `{env.LOCK_ACCESS_TOKEN}` keeps it out of the configuration.
	AccessToken string `json:"access_token,omitempty"`

	// A file with the access token, which is read again for each connection.
	AccessTokenFile string `json:"access_token_file,omitempty"`

	oddities []option.Oddity
	limiter  *requestlock.Limiter
}

// ServerTLS configures TLS to the lock servers. The files are read again for each connection.
type ServerTLS struct {
	// A PEM file with the CA certificates to trust. Default: the system's CAs.
	CA string `json:"ca,omitempty"`

	// The PEM file of the client certificate. Default: none.
	Cert string `json:"cert,omitempty"`

	// The PEM file of the client certificate's private key.
	Key string `json:"key,omitempty"`

	// The name to expect in the servers' certificates. Default: the host that is dialled.
	ServerName string `json:"server_name,omitempty"`

	// The text of a CA file in base64, as in `LOCK_TLS_CA_DATA`. It applies unless the file ca exists.
	CAData string `json:"ca_data,omitempty"`
}

// CaddyModule returns the Caddy module information.
func (*Directive) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "http.handlers.lock",
		New: func() caddy.Module { return new(Directive) },
	}
}

// Provision checks the options. Without servers, it makes the configuration start a node.
func (d *Directive) Provision(ctx caddy.Context) error {
	log := logline.Printable(ctx.Logger())
	option.Warn(log, d.oddities...)
	settings, err := d.settings(ctx)
	if err == nil {
		d.limiter, err = requestlock.New(ctx, settings)
	}
	if err != nil {
		return fmt.Errorf("lock %s: %w", d.Key, err)
	}
	awaitRequestsAtExit(ctx)

	warn := func(advice string) {
		option.Warn(log, option.Oddity{Path: fmt.Sprintf("lock %q", d.Key), Advice: advice})
	}
	if advice := typo.InKey(settings.Key.Example()); advice != "" {
		warn(advice)
	}
	if d.HashOff && !settings.Key.HasReadableValue() {
		warn("hash off changes nothing, because the key has only headers that are always hashed; remove it")
	}
	for _, placeholder := range settings.Note.PossibleSecrets() {
		warn("the note has " + placeholder + ", which may contain a credential, and everyone who may query the key can read it; " +
			"write only values that are no secret, such as {http.auth.user.id} and {path}")
	}
	if !settings.Place.MatchBeforeRewrites() {
		warn("a rewrite runs first, so the matcher sees only the rewritten request; " +
			"to limit the request as it was sent, write lock above the rewrite inside a route block")
	} else if settings.Key.UsesPath() && settings.Place.SeesRewrittenPath(d.Key) {
		warn("a rewrite runs first, so the key is made of the rewritten path; " +
			"give lock a path matcher that accepts only the path you mean, or write it above the rewrite inside a route block")
	}
	if settings.Key.UsesPath() && settings.Place.MatcherFixes(settings.Key.PathValues) {
		warn("the key is made of the path before the rewrite, and the matcher fixes that part, so all paths share one key; " +
			"count the segments of the path as it was sent, such as {path.1} for the one after /api")
	}
	return nil
}

// limiterOf returns the limiter of a lock directive, or nil for any other handler.
func limiterOf(handler caddyhttp.MiddlewareHandler) *requestlock.Limiter {
	if d, ok := handler.(*Directive); ok {
		return d.limiter
	}
	return nil
}

// Cleanup lets go of the lock servers. Requests that wait or run keep their locks.
func (d *Directive) Cleanup() error {
	if d.limiter != nil {
		d.limiter.Close()
	}
	return nil
}

// ServeHTTP implements [caddyhttp.MiddlewareHandler].
func (d *Directive) ServeHTTP(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	if requestlock.NeedsDetaching(w, r) {
		return requestlock.ServeDetached(w, r, func(w http.ResponseWriter) error { return d.serve(w, r, next) })
	}
	return d.serve(w, r, next)
}

func (d *Directive) serve(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	w, end := d.track(w, r)
	defer end()
	return d.limiter.ServeHTTP(w, r, next)
}

// UnmarshalJSON accepts durations, numbers and sizes in the same formats as a Caddyfile.
func (d *Directive) UnmarshalJSON(data []byte) (err error) {
	type plain Directive // has no UnmarshalJSON
	d.oddities, err = option.DecodeJSON(data, (*plain)(d))
	return err
}

// Interface guards
var (
	_ caddy.Provisioner           = (*Directive)(nil)
	_ caddy.CleanerUpper          = (*Directive)(nil)
	_ caddyfile.Unmarshaler       = (*Directive)(nil)
	_ caddyhttp.MiddlewareHandler = (*Directive)(nil)
)
