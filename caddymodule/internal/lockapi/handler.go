package lockapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/caddylock/caddylock/caddymodule/internal/expect"
	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// maxRetryAfter bounds the Retry-After of a held key, in seconds. Most holders release long before
// their lease ends.
const maxRetryAfter = 5

// Handler serves the API at /. All its exported fields are required.
type Handler struct {
	// Dial connects to the active node. The connection must not need pings.
	Dial func(context.Context, replication.Caller) (net.Conn, error)
	// Caller returns the sender of a request.
	Caller func(*http.Request) replication.Caller
	// IsRevoked reports whether the lists of this server revoke the certificate of a request.
	IsRevoked func(*http.Request) bool
	// NamesExpiredClient reports whether the certificate of a request names a client, and has expired since the handshake.
	NamesExpiredClient func(*http.Request) bool
	// SentURL returns the URL of a request as it was before any rewrite.
	SentURL func(*http.Request) *url.URL
	// IsOwnHost reports whether the server's configuration names the host of a request.
	IsOwnHost func(*http.Request) bool
	// PauseWriteTimeouts keeps a wait from using up the time that the server allows for the answer.
	PauseWriteTimeouts func(http.ResponseWriter, *http.Request) (resume func())
	// DefaultLease is the lease of an acquire that names none.
	DefaultLease time.Duration
	// MaxLease is the max_lease of this node, for messages.
	MaxLease time.Duration
	// Exiting ends when the node is about to stop for an exit, which no waiter may delay.
	Exiting context.Context
	// Memory counts the requests that wait.
	Memory *requestmemory.Budget

	pool pool
}

// grant is the answer to an acquire or a renewal.
type grant struct {
	adminapi.Key
	Token string `json:"token"`
	// Lease is in seconds, like all durations in answers.
	Lease float64 `json:"lease"`
	// Warning says why the key looks like a mistake, or why the lock lacks its monitor.
	Warning string `json:"warning,omitempty"`
	// Locks has all members that the acquire of a pool has taken.
	Locks []memberLock `json:"locks,omitempty"`
}

func newGrant(key string, token uint64, lease time.Duration) *grant {
	return &grant{Key: adminapi.KeyOf(key), Token: wire.FormatToken(token), Lease: seconds(lease), Warning: warningAbout(key)}
}

// warn adds a warning, unless it is empty.
func (g *grant) warn(text string) { g.Warning = strings.Trim(g.Warning+"; "+text, "; ") }

// state describes the holders and waiters of a key.
type state struct {
	adminapi.Key
	Holders int `json:"holders"`
	Waiters int `json:"waiters"`
	// LeaseLeft is the longest remaining lease.
	LeaseLeft float64 `json:"lease_left,omitempty"`
	// Holder is the one that has had the key longest.
	Holder *holder `json:"holder,omitempty"`
	// Warning is as in a grant.
	Warning string `json:"warning,omitempty"`
}

type holder struct {
	Name    string    `json:"name,omitempty"`
	Token   string    `json:"token,omitempty"`
	Since   time.Time `json:"since"`
	HeldFor float64   `json:"held_for"`
	Note    string    `json:"note,omitempty"`
}

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h.serve(w, r); err != nil {
		expect.Decline(w, r)
		w.Header().Set("Cache-Control", "no-store")
		writeProblem(w, h.explain(err, r))
	}
}

// serve writes nothing if it returns an error.
func (h *Handler) serve(w http.ResponseWriter, r *http.Request) error {
	if err := h.checkOrigin(r); err != nil {
		return err
	}
	sent := h.SentURL(r)
	q, err := parseRequest(r, sent)
	if err != nil {
		return err
	}
	if q.key == "" {
		return serveOpenAPI(w, sent)
	}
	if err := h.checkCertificate(w, r, q); err != nil {
		return err
	}
	if r.Method == http.MethodPost {
		return h.postWithinBudget(w, r, q)
	}

	s := h.sessionFor(r, q)
	defer s.finish(r, q)
	// A release must take effect even if its caller does not stay for the answer.
	ctx := context.Background()
	switch r.Method {
	case http.MethodPatch:
		return renew(ctx, w, s, q)
	case http.MethodDelete:
		return release(ctx, w, s, q)
	default:
		return query(ctx, w, s, q)
	}
}

// checkCertificate refuses a request whose certificate the active node would misjudge. That node may have dropped
// the list that revokes it. And it never sees an expired certificate, so it would take the client for an anonymous
// one, to which the client's denials and quotas do not apply.
func (h *Handler) checkCertificate(w http.ResponseWriter, r *http.Request, q *request) error {
	switch {
	case h.IsRevoked(r):
		// The hello before a ping puts the attempt into the active node's denials and audit trail.
		s := h.sessionFor(r, q)
		s.close() // A session from the pool has already said hello.
		_, _ = s.do(r.Context(), wire.Request{Op: wire.OpPing})
		s.close()
		return refusal(wire.CodeRevoked)
	case q.accessToken == "" && h.NamesExpiredClient(r):
		w.Header().Set("Connection", "close")
		return newProblem(http.StatusUnauthorized, wire.CodeDenied, "the client certificate has expired; connect again with a current one")
	}
	return nil
}

// post answers a POST, and cancels an acquire that its caller cannot know of.
func (h *Handler) post(w http.ResponseWriter, r *http.Request, q *request) error {
	s := h.sessionFor(r, q)
	q.lease = cmp.Or(q.lease, h.DefaultLease)
	orphaned, err := h.acquire(w, r, s, q)
	if orphaned && q.idempotencyKey == "" {
		h.abandon(s, q)
	} else {
		s.finish(r, q)
	}
	return err
}

// abandon cancels an acquire. That happens in the background, unless the process would not live to do it.
func (h *Handler) abandon(s *session, q *request) {
	if h.Exiting.Err() != nil {
		s.cancel(q)
	} else {
		go s.cancel(q)
	}
}

// acquire answers a POST. It reports whether the acquire may wait or hold the key without its caller's knowledge.
func (h *Handler) acquire(w http.ResponseWriter, r *http.Request, s *session, q *request) (orphaned bool, err error) {
	ctx := r.Context()
	if q.wait > 0 {
		if h.Exiting.Err() != nil {
			return false, exiting()
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(h.Exiting, cancel)()
	}
	s.tag++
	acquire := q.addressed(wire.Request{Op: wire.OpAcquire, Tag: s.tag, Lease: q.lease, Wait: q.wait})
	if q.note != "" {
		acquire.Note = &q.note
	}
	resume := h.PauseWriteTimeouts(w, r)
	reply, err := s.do(ctx, acquire)
	resume()

	mayHoldSome := q.take > 1 && s.interrupted // A node may have stopped between two members.
	switch {
	case r.Context().Err() != nil:
		return true, callerLeft()
	case err != nil && ctx.Err() != nil:
		return true, exiting()
	case err != nil && reply.Code == wire.CodeDenied && reply.Op == wire.OpAcquire:
		orphaned = s.unanswered || mayHoldSome
		return orphaned, s.explainDenial(ctx, err, q)
	case err != nil:
		return s.unanswered || mayHoldSome, explainLimit(err, q)
	case reply.Kind == wire.KindTimeout && q.members != nil:
		return mayHoldSome, poolConflict(q)
	case reply.Kind == wire.KindTimeout:
		return false, conflict(ctx, s, q)
	}

	g, err := q.grantFrom(&reply, &acquire)
	if err != nil {
		return true, err
	}
	if q.monitor != 0 {
		g.warn(s.declareJob(ctx, q))
		if r.Context().Err() != nil {
			return true, callerLeft()
		}
	}
	if q.holders() > 1 {
		w.Header().Set(fence.ModeHeader, "shared")
	}
	err = writeGrant(w, g)
	if r.ProtoMajor > 1 {
		// Writing to a stream also fails if the caller has read the answer and then closed it.
		return false, nil
	}
	if err == nil {
		err = http.NewResponseController(w).Flush()
	}
	return err != nil && !errors.Is(err, http.ErrNotSupported), nil
}

func callerLeft() *problem {
	return newProblem(statusCallerLeft, wire.CodeNotReady, "the caller closed its side of the connection; keep it open until the answer")
}

// conflict returns the problem of an acquire that was not granted in time.
func conflict(ctx context.Context, s *session, q *request) *problem {
	p := newProblem(http.StatusConflict, wire.CodeTaken, "the key is in use")
	p.retryAfter = 1
	if p.state, _ = describe(ctx, s, q.key); p.state == nil {
		return p
	}
	if p.Holder != nil {
		p.Holder.Token = "" // A script that ignores the status must not take it for its own.
		p.retryAfter = min(int(p.LeaseLeft)+1, maxRetryAfter)
		p.Detail = fmt.Sprintf("the key is held by %s since %s", nameOf(p.Holder.Name), p.Holder.Since.Format(time.RFC3339))
		p.Detail += adminapi.NoteClause(p.Holder.Note)
	} else if p.Waiters > 0 {
		p.Detail = "the key is free, but an earlier waiter is next"
	}
	if p.Waiters > 0 && q.holders() > 1 {
		who, err := s.do(ctx, wire.Request{Op: wire.OpWho, Key: []byte(q.key), Limit: q.holders()})
		if err == nil && who.Token == 0 && who.Holders > 0 {
			p.Detail = fmt.Sprintf("the holders leave room, but a waiter is next: %s has waited for %s", nameOf(string(who.Name)), who.Age)
			p.Detail += adminapi.NoteClause(noteOf(&who))
		}
	}
	return p
}

func nameOf(name string) string { return cmp.Or(wire.DisplayName(name), "a client without a name") }

func noteOf(who *wire.Reply) string {
	if who.Details == nil {
		return ""
	}
	return who.Details.Note
}

func renew(ctx context.Context, w http.ResponseWriter, s *session, q *request) error {
	_, err := s.do(ctx, wire.Request{Op: wire.OpKeep, Key: []byte(q.key), Token: q.token, Lease: q.lease})
	if err == nil {
		_ = writeGrant(w, newGrant(q.key, q.token, q.lease))
	}
	return err
}

func writeGrant(w http.ResponseWriter, g *grant) error {
	w.Header()[fence.Header] = []string{g.Token}
	return writeJSON(w, http.StatusOK, "application/json", g)
}

func release(ctx context.Context, w http.ResponseWriter, s *session, q *request) error {
	reply, err := s.do(ctx, wire.Request{Op: wire.OpRelease, Key: []byte(q.key), Token: q.token})
	releasedEarlier := s.unanswered && (reply.Code == wire.CodeNotHeld || reply.Code == wire.CodeTaken)
	if err != nil && !releasedEarlier {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func query(ctx context.Context, w http.ResponseWriter, s *session, q *request) error {
	found, err := describe(ctx, s, q.key)
	if err == nil {
		w.Header().Set("Cache-Control", "no-store")
		_ = writeJSON(w, http.StatusOK, "application/json", found)
	}
	return err
}

// describe asks for the state of a key. That takes two requests, between which the key can change.
func describe(ctx context.Context, s *session, key string) (*state, error) {
	queried, err := s.do(ctx, wire.Request{Op: wire.OpQuery, Key: []byte(key)})
	if err != nil {
		return nil, err
	}
	found := &state{Key: adminapi.KeyOf(key), Waiters: queried.Waiters, Warning: warningAbout(key)}
	if queried.Token == 0 {
		return found, nil
	}
	who, err := s.do(ctx, wire.Request{Op: wire.OpWho, Key: []byte(key)})
	if err != nil {
		return nil, err
	}
	if found.Holders = who.Holders; who.Holders > 0 {
		since := time.Now().Add(-who.Age).UTC().Truncate(time.Millisecond)
		found.LeaseLeft = seconds(queried.Left)
		found.Holder = &holder{string(who.Name), wire.FormatToken(who.Token), since, seconds(who.Age), noteOf(&who)}
	}
	return found, nil
}

func warningAbout(key string) string {
	if advice := typo.InKey(key); advice != "" {
		return "the key is used as it is: " + advice
	}
	return ""
}

// seconds converts a duration so that JSON shows at most three decimals.
func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
