package api

import (
	"errors"
	"net/http"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/role"
)

// view restricts a node to one operator's rights. Every access to keys must go through it.
type view struct {
	node     Node
	operator *access.Operator
	// readOnly disables force-release, regardless of the operator's rights.
	readOnly bool
	// local keeps the node from asking its peers.
	local bool
	// forPeer reports whether another node has asked, and will merge the response into its own.
	forPeer bool
}

// view returns the view for the sender of r.
func (h *Handler) view(r *http.Request) (*view, error) {
	n, err := h.config.Node()
	if err != nil {
		return nil, &Error{http.StatusServiceUnavailable, err}
	}
	operator, err := h.OperatorOf(n.Options(), r)
	if err != nil {
		return nil, err
	}
	return &view{node: n, operator: operator, readOnly: h.config.ReadOnly}, nil
}

// OperatorOf returns the operator that sent r, or [access.Administrator] if the API is open to
// everyone. It returns an [*Error] if the sender has no access.
func (h *Handler) OperatorOf(o replication.Options, r *http.Request) (*access.Operator, error) {
	if r.TLS != nil && (o.Revoked.Revoked(r.TLS.VerifiedChains) != nil || h.config.Revoked(r.TLS.VerifiedChains)) {
		return nil, errorf(http.StatusForbidden, "the client certificate was revoked; get a new one")
	}
	operator, err := h.identify(o.Access, r)
	if err != nil {
		return nil, &Error{http.StatusForbidden, err}
	}
	return operator, nil
}

// stillAuthorized reports whether v is still valid for r. A reload can change the access rules or
// revoke the sender's certificate.
func (h *Handler) stillAuthorized(v *view, r *http.Request) bool {
	operator, err := h.OperatorOf(v.node.Options(), r)
	return err == nil && operator == v.operator
}

// RequesterOf identifies the sender of r for the audit trail.
func (h *Handler) RequesterOf(operator *access.Operator, r *http.Request) replication.Requester {
	return replication.Requester{User: h.config.User(r), Operator: operator.Name, Addr: r.RemoteAddr}
}

// Authorize returns nil if the sender of r can use the API. Otherwise it returns the [*Error] that
// all of the sender's requests would get.
func (h *Handler) Authorize(r *http.Request) error {
	_, err := h.view(r)
	return err
}

func noOperator(access.Operators, *http.Request) (*access.Operator, error) {
	return nil, errors.New("the access rules require an operator, but this endpoint cannot authenticate operators")
}

// seesAll reports whether the view has all keys, and also the denials, usage and tokens of all clients.
func (v *view) seesAll() bool { return !v.operator.IsClient && v.operator.MayOnAllKeys(access.Look) }

// restrict narrows a listing to the keys that the operator may see.
func (v *view) restrict(l replication.Listing) replication.Listing {
	if !v.seesAll() {
		l.May = v
	}
	return l
}

// Includes reports whether the operator may see key. It implements [replication.KeyFilter]. The name of a
// pool spells out its members, so it is visible if they all are, and hidden if a rule hides one.
func (v *view) Includes(key []byte) bool {
	members := wire.MembersNamedBy(key)
	if members == nil {
		return v.operator.May(access.Look, key)
	}

	denied := access.Client{Grants: v.operator.Denials}
	if v.operator.May(access.Look, key) {
		return !slices.ContainsFunc(members, func(m wire.Member) bool { return denied.May(access.Look, m.Key) })
	}
	hasHidden := slices.ContainsFunc(members, func(m wire.Member) bool { return !v.operator.May(access.Look, m.Key) })
	return !hasHidden && !denied.May(access.Look, key)
}

func (v *view) contended(limit int) (longest, crowded []replication.Lock) {
	var filter func(key []byte) bool
	if !v.seesAll() {
		filter = v.Includes
	}
	if node, ok := v.node.(extendedNode); ok {
		return node.ContendedAmong(limit, filter)
	}
	longest, crowded = v.node.Contended(limit)
	hidden := func(l replication.Lock) bool { return !v.Includes([]byte(l.Key)) }
	return slices.DeleteFunc(longest, hidden), slices.DeleteFunc(crowded, hidden)
}

// lock returns a key's lock and queue. The error for a hidden key does not reveal whether it is
// held.
func (v *view) lock(key string) (lock replication.Lock, queue []replication.Waiter, err error) {
	if !v.Includes([]byte(key)) {
		return lock, nil, v.forbidden("look at", "look", key)
	}
	lock, queue, held := v.node.Lock(key)
	if !held {
		return lock, nil, errorf(http.StatusNotFound, "the key is not held and has no waiters")
	}
	return lock, queue, nil
}

func (v *view) mayForceRelease(key string) bool {
	return !v.readOnly && v.operator.May(access.ForceRelease, []byte(key))
}

func (v *view) requireForceRelease(key string) error {
	if v.mayForceRelease(key) {
		return nil
	}
	return v.forbidden("force-release", "force_release", key)
}

// forceRelease ends a lock. The error for a forbidden key does not reveal whether it is held.
func (v *view) forceRelease(key string, token uint64, by replication.Requester) (lock replication.Lock, err error) {
	if err := v.requireForceRelease(key); err != nil {
		return lock, err
	}
	if node, ok := v.node.(extendedNode); ok {
		lock, err = node.ForceReleaseFor(key, token, by)
	} else {
		lock, err = v.node.ForceRelease(key, token)
	}
	switch {
	case errors.Is(err, replication.ErrNotHeld):
		return lock, &Error{http.StatusNotFound, err}
	case errors.Is(err, replication.ErrTaken), errors.Is(err, replication.ErrNotActive):
		return lock, v.conflict(err)
	case err != nil:
		return lock, &Error{http.StatusInternalServerError, err}
	}
	return lock, nil
}

// conflict returns the error for a change that the node has refused. A node that waits in doubt or for its disk
// calls itself not active, but has the active role in every view, so the operator needs the cause instead.
func (v *view) conflict(err error) error {
	status := v.node.Status()
	withholds := errors.Is(err, replication.ErrNotActive) && status.Role == role.Active
	switch {
	case withholds && status.Journal.Stalled:
		// If the disk has only just failed, the change may have been made.
		return errorf(http.StatusConflict, "this node cannot write its journal, so it confirms no change; see 'caddylock status', and then look at the key again")
	case withholds && status.Doubt.Waits():
		return errorf(http.StatusConflict, "this node may have lost locks, and changes none for another %s; wait, or see 'caddylock recover'",
			DoubtOf(status.Doubt).WaitText())
	}
	return &Error{http.StatusConflict, err}
}

func (v *view) forbidden(action, right, key string) error {
	if v.operator.IsClient {
		return errorf(http.StatusForbidden, "client '%s' may not %s the key %q; a client can only look at the keys that it may query, so check the key's prefix", v.operator.Name, action, key)
	}
	return errorf(http.StatusForbidden, "operator '%s' may not %s the key %q; to allow it, add 'allow %s' for this key to the operator's block in access",
		v.operator.Name, action, key, right)
}

// watch subscribes to role events and to the events of visible keys.
func (v *view) watch(watch replication.Watch) *replication.Watcher {
	if wants := watch.Wants; !v.seesAll() {
		watch.Wants = func(e *replication.Event) bool {
			return wants(e) && (e.Kind == replication.EventRole || v.Includes([]byte(e.Key)))
		}
	}
	return v.node.Watch(watch)
}

// requireAllKeys denies action unless the operator may see all keys.
func (v *view) requireAllKeys(action string) error {
	if v.seesAll() {
		return nil
	}
	if v.operator.IsClient {
		return v.needsLogin(action)
	}
	return errorf(http.StatusForbidden, "operator '%s' may not %s: this requires 'allow look *'", v.operator.Name, action)
}

// needsLogin denies action to a client.
func (v *view) needsLogin(action string) error {
	return errorf(http.StatusForbidden, "client '%s' may not %s: this requires an operator's login", v.operator.Name, action)
}
