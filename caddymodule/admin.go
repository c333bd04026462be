package caddymodule

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"path"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/replication"
)

func init() {
	caddy.RegisterModule(new(Admin))
}

// Admin adds the lock server's routes to Caddy's admin endpoint. It needs no configuration.
//
//	GET    /lock/status        the node and its peers, counts and limits
//	GET    /lock/keys          the keys that are held or waited for
//	GET    /lock/keys/{key}    one key with its holder and its queue
//	GET    /lock/contended     the most contended keys
//	GET    /lock/history       past waits, runs, expiries and forced releases
//	GET    /lock/pools         who has which member of each pool
//	GET    /lock/usages        each identity's usage and limits
//	GET    /lock/denials       recent denials and their reasons
//	GET    /lock/may           whether a client may do something, and by which rule
//	GET    /lock/events        lock activity, as server-sent events
//	DELETE /lock/keys/{key}    force-releases a lock (active node only)
//	POST   /lock/handoff       makes another node active (active node only)
//	POST   /lock/drain         like a handoff, but a standby accepts it too
//	POST   /lock/recover       goes on without the lost majority of a quorum
//
// A handoff takes two optional parameters, in the query or in a JSON body. `to` is the host:port of
// the node to make active (default: the best standby). `for` is how long this node postpones
// failback, such as 30m. The response is `{"active": "host:port"}`.
//
// A recovery gives up the other voters, so use it only if they are gone for good. With
// `?dry_run=true` it changes nothing, and describes the result.
//
// See https://github.com/caddylock/caddylock/blob/main/docs/reference/admin-api.md for the other routes.
type Admin struct {
	// node looks up the running node for each request. Caddy creates this module for every
	// configuration, even one without a lock server.
	node func() (adminNode, error)
	api  *api.Handler
	ctx  caddy.Context
}

func newAdmin() *Admin {
	a := &Admin{node: runningAdminNode}
	a.api = api.New(api.Config{
		Node: RunningNode,
		Log:  func() *zap.Logger { return caddy.Log().Named("lock") },

		Operator:    adminOperator,
		NoOnlookers: true,
		Revoked:     func(chains [][]*x509.Certificate) bool { return RevokedBy(a.ctx, chains) },
	})
	return a
}

// CaddyModule returns the Caddy module information.
func (*Admin) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "admin.api.lock",
		New: func() caddy.Module { return newAdmin() },
	}
}

// Provision rejects a configuration whose lock addresses belong to another process. The check must
// happen here, because Caddy opens the admin endpoint before it starts the apps. It would share the
// other process's admin port or replace its Unix socket.
func (a *Admin) Provision(ctx caddy.Context) error {
	a.ctx = ctx
	for _, name := range []string{"layer4", "http"} {
		// Other errors are reported when Caddy loads the app itself.
		_, _ = ctx.AppIfConfigured(name)
	}
	if app, err := ctx.AppIfConfigured("lock"); err == nil && app.(*App).claimErr != nil {
		return app.(*App).claimErr
	}
	return registerMetrics(ctx)
}

// Routes implements [caddy.AdminRouter].
func (a *Admin) Routes() []caddy.AdminRoute {
	return []caddy.AdminRoute{
		{Pattern: "/lock/handoff", Handler: caddy.AdminHandlerFunc(a.handoff)},
		{Pattern: "/lock/drain", Handler: caddy.AdminHandlerFunc(a.drain)},
		{Pattern: "/lock/recover", Handler: caddy.AdminHandlerFunc(a.recoverQuorum)},
		{Pattern: "/lock/", Handler: caddy.AdminHandlerFunc(a.serveAPI)},
	}
}

// ServeRoleChange serves /handoff, /drain and /recover for the status page, whose API identifies the
// operator.
func ServeRoleChange(page *api.Handler, w http.ResponseWriter, r *http.Request) {
	admin := &Admin{node: runningAdminNode, api: page}
	for _, route := range admin.Routes() {
		if route.Pattern != path.Join("/lock", r.URL.Path) {
			continue
		}
		err := route.Handler.ServeHTTP(w, r)
		if failure, ok := errors.AsType[caddy.APIError](err); ok {
			api.WriteError(w, failure.HTTPStatus, failure.Err.Error())
		}
	}
}

func runningAdminNode() (adminNode, error) { return runningNode() }

var errNoNode = errors.New("no lock server runs in this process; unless it is starting or stopping, load a configuration that has one, such as a layer4 server with the lock handler")

// RunningNode returns this process's node for package api, or an error if none is running.
func RunningNode() (api.Node, error) { return runningNode() }

// runningNode does not take host.mu. A slow start or shutdown holds that mutex, and operators need
// the status most at such times.
func runningNode() (*replication.Node, error) {
	if node := currentNode(); node != nil && node.Status().Role != "" {
		return node, nil
	}
	return nil, errNoNode
}

// serveAPI passes a request to package api.
func (a *Admin) serveAPI(w http.ResponseWriter, r *http.Request) (err error) {
	// Remote administration checks permissions against the cleaned path, which would name a
	// different key.
	if p := r.URL.Path; r.TLS != nil && p != "/lock/keys/" && path.Clean(p) != p {
		return apiError(http.StatusBadRequest, fmt.Errorf("the path %q is not in canonical form; pass the key as /lock/keys/?key=", p))
	}
	http.StripPrefix("/lock", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err = a.api.Serve(w, r)
	})).ServeHTTP(w, r)
	if failure, ok := errors.AsType[*api.Error](err); ok {
		return apiError(failure.Status, failure)
	}
	return err
}

// adminNode is the part of a node that the routes for a handoff, a drain and a recovery use.
type adminNode interface {
	Options() replication.Options
	Handoff(ctx context.Context, h replication.HandoffRequest) (to string, err error)
	Drain(ctx context.Context, h replication.HandoffRequest) (active string, err error)
	Recover(r replication.RecoveryRequest) (replication.Recovery, error)
}

func requirePost(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodPost {
		return nil
	}
	w.Header().Set("Allow", http.MethodPost)
	return apiError(http.StatusMethodNotAllowed, fmt.Errorf("the method is %s; use POST", r.Method))
}

// authorize returns the running node and the requester, if that has the right "handoff". action
// names the request in the error.
func (a *Admin) authorize(r *http.Request, action string) (node adminNode, by replication.Requester, err error) {
	if node, err = a.node(); err != nil {
		return nil, by, apiError(http.StatusServiceUnavailable, err)
	}
	operator, err := a.api.OperatorOf(node.Options(), r)
	switch {
	case err != nil:
	case operator.IsClient:
		err = fmt.Errorf("client '%s' may not %s: this requires an operator's login", operator.Name, action)
	case !operator.Handoff:
		err = fmt.Errorf("operator '%s' may not %s; add 'allow handoff' to the operator's block in access", operator.Name, action)
	}
	if err != nil {
		return nil, by, apiError(http.StatusForbidden, a.api.Refuse(r, err))
	}
	return node, a.api.RequesterOf(operator, r), nil
}

func apiError(status int, err error) error { return caddy.APIError{HTTPStatus: status, Err: err} }

// Interface guards
var (
	_ caddy.Provisioner = (*Admin)(nil)
	_ caddy.AdminRouter = (*Admin)(nil)
)
