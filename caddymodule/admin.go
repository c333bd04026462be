package caddymodule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

func init() {
	caddy.RegisterModule(newAdmin())
}

// Admin is what the lock server adds to Caddy's admin endpoint:
//
//	GET    /lock/status        the node and its peers, counts and limits
//	GET    /lock/keys          what is held or waited for
//	GET    /lock/keys/{key}    one key with its holder and its queue
//	GET    /lock/contended     the keys that are wanted most
//	GET    /lock/denials       what clients were refused lately, and why
//	GET    /lock/may           whether a client may do something, and by which rule
//	GET    /lock/events        what happens, as server-sent events
//	DELETE /lock/keys/{key}    takes a lock from its holder; only the active node can
//	POST   /lock/handoff       makes another node active; only the active node can
//
// All but the last are described in package api.
//
// What a handoff is to do can be said in the query or in a JSON object, both with the
// fields "to", the host:port of the node to be active (default: the best one), and
// "for", how long this node does not ask for the role back (such as 30m). The answer
// is {"active": "host:port"}.
type Admin struct {
	// node finds the node that hands off. It is asked at every request: this module
	// is made anew with every configuration, also before the first one with locks.
	node func() (handoffer, error)
	api  *api.Handler
}

// handoffer is a node that can make another one active.
type handoffer interface {
	Options() replication.Options
	Handoff(ctx context.Context, h replication.Handover) (to string, err error)
}

func newAdmin() *Admin {
	return &Admin{
		node: func() (handoffer, error) { return runningNode() },
		api: api.New(api.Config{
			Node: RunningNode,
			Log:  func() *zap.Logger { return caddy.Log().Named("lock") },

			Operator: adminOperator,
		}),
	}
}

// CaddyModule returns the Caddy module information.
func (*Admin) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "admin.api.lock",
		New: func() caddy.Module { return newAdmin() },
	}
}

// Provision refuses a configuration whose addresses another process has. Caddy opens the
// admin endpoint next, before the apps of the configuration, and would share its port with
// the other process, or replace its Unix socket.
func (*Admin) Provision(ctx caddy.Context) error {
	for _, name := range []string{"layer4", "http"} {
		// Other errors are reported when Caddy loads the app itself.
		_, _ = ctx.AppIfConfigured(name)
	}
	if app, err := ctx.AppIfConfigured("lock"); err == nil && app.(*App).refusal != nil {
		return app.(*App).refusal
	}
	return registerMetrics(ctx)
}

// Routes implements [caddy.AdminRouter].
func (a *Admin) Routes() []caddy.AdminRoute {
	return []caddy.AdminRoute{
		{Pattern: "/lock/handoff", Handler: caddy.AdminHandlerFunc(a.handoff)},
		{Pattern: "/lock/", Handler: caddy.AdminHandlerFunc(a.look)},
	}
}

// errNoNode says that there is nobody to ask.
var errNoNode = errors.New("no lock server runs in this process; unless it is starting or stopping, load a configuration that has one, such as a layer4 server with the lock handler")

// RunningNode returns the node of this process for package api, or an error that says
// that there is none.
func RunningNode() (api.Node, error) { return runningNode() }

// runningNode never waits for the host, which can take long to start or to end its node:
// that is when people look.
func runningNode() (*replication.Node, error) {
	if h := currentHost(); h != nil {
		if node := h.node.Load(); node.Status().Role != "" {
			return node, nil
		}
	}
	return nil, errNoNode
}

// look answers what package api does.
func (a *Admin) look(w http.ResponseWriter, r *http.Request) (err error) {
	// Remote administration compares permissions with the cleaned path, which is that of
	// another key.
	if p := r.URL.Path; r.TLS != nil && p != "/lock/keys/" && path.Clean(p) != p {
		return apiError(http.StatusBadRequest, fmt.Errorf("the path %q is not in canonical form; pass the key as /lock/keys/?key=", p))
	}
	http.StripPrefix("/lock", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err = a.api.Serve(w, r)
	})).ServeHTTP(w, r)
	if failure, is := errors.AsType[*api.Error](err); is {
		return apiError(failure.Status, failure)
	}
	return err
}

func (a *Admin) handoff(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		return apiError(http.StatusMethodNotAllowed, fmt.Errorf("the method is %s; use POST", r.Method))
	}
	handover, err := readHandover(r)
	if err != nil {
		return apiError(http.StatusBadRequest, err)
	}
	node, err := a.node()
	if err != nil {
		return apiError(http.StatusServiceUnavailable, err)
	}
	who, err := a.mayHandOff(node, r)
	if err != nil {
		a.api.LogRefusal(r, err)
		return apiError(http.StatusForbidden, err)
	}
	handover.By = a.api.RequesterOf(who, r)
	active, err := node.Handoff(r.Context(), handover)
	switch {
	case errors.Is(err, replication.ErrNotActive), errors.Is(err, replication.ErrNoSuccessor),
		errors.Is(err, replication.ErrUnderWay), errors.Is(err, replication.ErrHandoffFailed):
		return apiError(http.StatusConflict, err)
	case errors.Is(err, replication.ErrHandoffUnsure):
		return apiError(http.StatusGatewayTimeout, err)
	case err != nil:
		return apiError(http.StatusInternalServerError, fmt.Errorf("handing off: %w", err))
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(map[string]string{"active": active})
}

// mayHandOff returns who asks, and an error if that operator may not make another node active.
func (a *Admin) mayHandOff(node handoffer, r *http.Request) (*access.Operator, error) {
	who, err := a.api.OperatorOf(node.Options(), r)
	if err == nil && !who.Handoff {
		err = fmt.Errorf("operator '%s' may not start a handoff; add 'allow handoff' to the operator's block in access", who.Name)
	}
	return who, err
}

func apiError(status int, err error) error { return caddy.APIError{HTTPStatus: status, Err: err} }

const (
	// maxHandover is the length of the longest body, in bytes.
	maxHandover = 4096
	// longestKeep is for how long a node can be kept from asking the role back. Who
	// wants it for ever writes another order of peers.
	longestKeep = 30 * 24 * time.Hour
)

// readHandover reads what is wished for: in the query, or in a body, which counts
// where both say something.
func readHandover(r *http.Request) (replication.Handover, error) {
	var wish struct {
		To  string `json:"to"`
		For string `json:"for"`
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return replication.Handover{}, fmt.Errorf("reading the query: %w; write to=ADDRESS&for=DURATION, percent-encoded", err)
	}
	for name, values := range query {
		if name != "to" && name != "for" {
			return replication.Handover{}, fmt.Errorf("unknown parameter '%s'; use 'to' or 'for'", name)
		}
		if len(values) > 1 {
			return replication.Handover{}, fmt.Errorf("the parameter %s appears twice; write it once", name)
		}
	}
	wish.To, wish.For = query.Get("to"), query.Get("for")
	body := json.NewDecoder(io.LimitReader(r.Body, maxHandover))
	body.DisallowUnknownFields()
	if err := body.Decode(&wish); err != nil && !errors.Is(err, io.EOF) {
		return replication.Handover{}, fmt.Errorf(`reading the body: %w; write a JSON object such as {"to": "lock-b.example.com:7301", "for": "30m"}, or send no body`, err)
	}
	if wish.To != "" {
		if wish.To, err = nodeAddress(wish.To); err != nil {
			return replication.Handover{}, fmt.Errorf("to: address %w", err)
		}
	}
	keep, err := readKeep(wish.For)
	return replication.Handover{To: wish.To, Keep: keep}, err
}

func readKeep(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	keep, err := input.Duration(text)
	if err != nil {
		return 0, fmt.Errorf("for is '%s': %w", text, err)
	}
	if keep < 0 || keep > longestKeep {
		return 0, fmt.Errorf("for is '%s'; write a duration of at most 30d, such as 30m", text)
	}
	return keep, nil
}

// Interface guards
var (
	_ caddy.Module      = (*Admin)(nil)
	_ caddy.Provisioner = (*Admin)(nil)
	_ caddy.AdminRouter = (*Admin)(nil)
)
