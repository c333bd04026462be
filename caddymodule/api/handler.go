package api

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// Node is the part of [replication.Node] that the handler requires.
type Node interface {
	Status() replication.Status
	Stats() replication.Stats
	Options() replication.Options
	Locks(ctx context.Context, l replication.Listing) (locks []replication.Lock, more bool, err error)
	Lock(key string) (lock replication.Lock, queue []replication.Waiter, ok bool)
	Contended(limit int) (longest, crowded []replication.Lock)
	ForceRelease(key string, token uint64) (replication.Lock, error)
	Watch(w replication.Watch) *replication.Watcher
}

// extendedNode has the methods that the handler uses if a [Node] provides them. They cannot be part
// of Node, because that would break its implementations in other programs.
type extendedNode interface {
	AuditRefusal(by replication.Requester, request string, reason error)
	Browse(ctx context.Context, l replication.Listing, delimiter string) (replication.Directory, error)
	ConnSummary() replication.ConnSummary
	ContendedAmong(limit int, filter func(key []byte) bool) (longest, crowded []replication.Lock)
	Denials() []replication.Denial
	ForceReleaseFor(key string, token uint64, by replication.Requester) (replication.Lock, error)
	Holders(key string, after uint64, limit int) replication.HolderPage
	Usages() []replication.Usage
}

// Without this guard, a changed method would silently fail the type assertions.
var _ extendedNode = (*replication.Node)(nil)

// Config configures a [Handler].
type Config struct {
	// Node returns the node to query. It is called for every request. An error results in status
	// 503.
	Node func() (Node, error)
	// Log returns the logger for force-releases and denied requests. Default: no logging.
	Log func() *zap.Logger
	// ReadOnly disables force-release.
	ReadOnly bool
	// User returns the requester's name for the log. Default: the subject of the TLS client
	// certificate.
	User func(r *http.Request) string
	// Operator returns the operator that sent r, or [access.Administrator]. operators may be empty. An error results
	// in status 403. Default: every request is denied.
	Operator func(operators access.Operators, r *http.Request) (*access.Operator, error)
	// Admit says who may use the API. Default: everyone without access rules, and otherwise the operators. If the
	// rules name none, and let anonymous clients query all keys, everyone may look whose certificate does not name a
	// client with fewer keys.
	Admit Admit
	// NoOnlookers turns off that last exception.
	NoOnlookers bool
	// Revoked reports whether a client's chains are revoked, although the node's lists may not say so. Default: none are.
	Revoked func(chains [][]*x509.Certificate) bool
}

// Handler serves the paths listed in the package documentation. Mount it with [http.StripPrefix].
type Handler struct {
	config Config
	// streams counts the open event streams. end closes ending, which ends them.
	streams atomic.Int32
	ending  chan struct{}
	end     func()
	// registered ensures that end is registered with the HTTP server only once.
	registered sync.Once
	// refusals rate-limits the log lines about denied requests.
	refusals *logline.Budget
	// The requests in a lane take turns.
	ordinary, large *lane
}

// New returns a handler.
func New(config Config) *Handler {
	if config.User == nil {
		config.User = certificateSubject
	}
	if config.Operator == nil {
		config.Operator = noOperator
	}
	if config.Revoked == nil {
		config.Revoked = func([][]*x509.Certificate) bool { return false }
	}
	log := config.Log
	if log == nil {
		log = zap.NewNop
	}
	config.Log = func() *zap.Logger { return logline.Printable(log()) }
	h := &Handler{config: config, ending: make(chan struct{}), refusals: logline.NewBudget()}
	h.ordinary, h.large = newLanes()
	h.end = sync.OnceFunc(func() { close(h.ending) })
	return h
}

func certificateSubject(r *http.Request) string {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return ""
	}
	return r.TLS.PeerCertificates[0].Subject.String()
}

// ServeHTTP handles a request and writes any error as JSON.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h.Serve(w, r); err != nil {
		WriteError(w, err.(*Error).Status, err.Error())
	}
}

// WriteError writes an error response in the API's format.
func WriteError(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": message})
}

// Serve is like ServeHTTP but leaves writing the error to the caller. The error is always an
// [*Error], and only headers have been set when it is returned.
func (h *Handler) Serve(w http.ResponseWriter, r *http.Request) error {
	err := h.serve(w, r)
	if failure, ok := errors.AsType[*Error](err); ok && failure.Status == http.StatusForbidden {
		return h.Refuse(r, err)
	}
	return err
}

// Refuse records a denied request in the audit trail and, rate-limited, in the log. It returns err.
func (h *Handler) Refuse(r *http.Request, err error) error {
	if node, failure := h.config.Node(); failure == nil {
		if audited, ok := node.(extendedNode); ok {
			audited.AuditRefusal(replication.Requester{User: h.config.User(r), Addr: r.RemoteAddr}, r.Method+" "+r.URL.Path, err)
		}
	}
	h.refusals.Logger(h.config.Log()).Warn("operator request denied",
		zap.String("event", "operator-refused"), zap.String("method", r.Method), zap.String("path", r.URL.Path),
		zap.String("remote", r.RemoteAddr), zap.String("by_user", h.config.User(r)), zap.Error(err))
	return err
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request) error {
	methods := h.endpoint(r.URL.EscapedPath())
	if methods == nil { // caddylock matches the start of this message to detect an older server.
		return errorf(http.StatusNotFound, "there is nothing at this path; ask for status, keys, keys/…, browse, contended, pools, history, usages, denials, may or events")
	}
	serve := methods[r.Method]
	if serve == nil {
		allowed := slices.Sorted(maps.Keys(methods))
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		return errorf(http.StatusMethodNotAllowed, "method %s is not allowed; use %s", r.Method, strings.Join(allowed, " or "))
	}
	v, err := h.view(r)
	if err != nil {
		return err
	}
	if lane := h.laneOf(r); lane != nil {
		serve = lane.inTurn(serve)
	}
	return serve(v, w, r)
}

type serveFunc = func(v *view, w http.ResponseWriter, r *http.Request) error

// endpoint returns the handlers for path by method, or nil for an unknown path.
func (h *Handler) endpoint(path string) map[string]serveFunc {
	switch path {
	case "/usages":
		return map[string]serveFunc{http.MethodGet: serveUsages}
	case "/may":
		return map[string]serveFunc{http.MethodGet: serveMay}
	case "/denials":
		return map[string]serveFunc{http.MethodGet: serveDenials}
	case "/events":
		return map[string]serveFunc{http.MethodGet: h.serveEvents}
	}

	serve := clusterRoute(path)
	if serve == nil {
		return nil
	}
	methods := map[string]serveFunc{http.MethodGet: withLocal(serve)}
	if strings.HasPrefix(path, keyPath) {
		methods[http.MethodDelete] = h.serveForceRelease
	}
	return methods
}

// chunkSize is how many bytes a client must read within writeTimeout.
const chunkSize = 64 << 10

// writeJSON writes a response. It disconnects a client that stops reading, such as a pager, because
// that client would block the server's shutdown.
func writeJSON(w http.ResponseWriter, response any) error {
	text, err := json.Marshal(response)
	if err != nil {
		panic(err) // The response types always marshal.
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	control := http.NewResponseController(w)
	for part := range slices.Chunk(append(text, '\n'), chunkSize) {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := w.Write(part); err != nil {
			return nil // The client is gone.
		}
	}
	_ = control.SetWriteDeadline(time.Time{})
	return nil
}

// Error is a request's failure with its HTTP status code.
type Error struct {
	Status int
	Err    error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

func errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Errorf(format, args...)}
}
