package api

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// view is the node as one operator may see it. All that has keys in it goes through here.
type view struct {
	node     Node
	operator *access.Operator
	// readOnly: locks are not taken away here, also if the operator may do so elsewhere.
	readOnly bool
}

// view returns what the sender of a request may see.
func (h *Handler) view(n Node, r *http.Request) (*view, error) {
	who, err := h.OperatorOf(n.Options(), r)
	if err != nil {
		return nil, err
	}
	return &view{n, who, h.config.ReadOnly}, nil
}

// OperatorOf returns who sends a request to a node with these options: an
// [access.Administrator] if the access rules have no operators. It fails with an [*Error] if
// the sender has no right to see anything.
func (h *Handler) OperatorOf(o replication.Options, r *http.Request) (*access.Operator, error) {
	if r.TLS != nil && o.Revoked.Revoked(r.TLS.VerifiedChains) != nil {
		return nil, failed(http.StatusForbidden, "the client certificate was revoked; ask for another one")
	}
	operators := o.Access.Operators()
	if len(operators) == 0 {
		return access.Administrator, nil
	}
	who, err := h.config.Operator(operators, r)
	if err != nil {
		return nil, &Error{http.StatusForbidden, err}
	}
	return who, nil
}

// isCurrent reports whether the sender may still see what the view shows: a reload can bring other access
// rules, and a certificate can be revoked.
func (h *Handler) isCurrent(v *view, r *http.Request) bool {
	who, err := h.OperatorOf(v.node.Options(), r)
	return err == nil && who == v.operator
}

// RequesterOf names who sent a request, for the audit trail.
func (h *Handler) RequesterOf(who *access.Operator, r *http.Request) replication.Requester {
	return replication.Requester{User: h.config.User(r), Operator: who.Name, Addr: r.RemoteAddr}
}

// Admits returns the [*Error] with which everything is answered that the sender of this request
// asks for; nil if there is something for the sender to see.
func (h *Handler) Admits(r *http.Request) error {
	node, err := h.config.Node()
	if err != nil {
		return &Error{http.StatusServiceUnavailable, err}
	}
	_, err = h.view(node, r)
	return err
}

func noOperator(access.Operators, *http.Request) (*access.Operator, error) {
	return nil, errors.New("this is for the operators of the access rules, and there is no way here to know them")
}

func (v *view) sees(key []byte) bool { return v.operator.May(access.Look, key) }

// choice returns what chooses the keys that can be seen; nil for all.
func (v *view) choice() func(key []byte) bool {
	if v.operator.MayWithAll(access.Look) {
		return nil
	}
	return v.sees
}

func (v *view) locks(ctx context.Context, l replication.Listing) (locks []replication.Lock, more bool, err error) {
	if v.choice() != nil {
		l.May = v
	}
	return v.node.Locks(ctx, l)
}

// Includes implements [replication.KeyFilter].
func (v *view) Includes(key []byte) bool { return v.sees(key) }

// chooser is a [Node] that looks for the keys that are wanted most among some.
type chooser interface {
	ContendedAmong(most int, may func(key []byte) bool) (longest, crowded []replication.Lock)
}

func (v *view) contended(most int) (longest, crowded []replication.Lock) {
	may := v.choice()
	if node, is := v.node.(chooser); is {
		return node.ContendedAmong(most, may)
	}
	longest, crowded = v.node.Contended(most)
	if may == nil {
		return longest, crowded
	}
	hidden := func(l replication.Lock) bool { return !may([]byte(l.Key)) }
	return slices.DeleteFunc(longest, hidden), slices.DeleteFunc(crowded, hidden)
}

// lock fails if the key is none to look at, whether it is held or not.
func (v *view) lock(key string) (lock replication.Lock, queue []replication.Waiter, err error) {
	if !v.sees([]byte(key)) {
		return lock, nil, v.refuse("look at", "look", key)
	}
	lock, queue, held := v.node.Lock(key)
	if !held {
		return lock, nil, &Error{http.StatusNotFound, errFree}
	}
	return lock, queue, nil
}

func (v *view) mayForceRelease(key string) bool {
	return !v.readOnly && v.operator.May(access.ForceRelease, []byte(key))
}

// forceReleaser is a [Node] that has an audit trail.
type forceReleaser interface {
	ForceReleaseFor(key string, token uint64, by replication.Requester) (replication.Lock, error)
}

// forceRelease fails alike for all keys that the operator has no business with.
func (v *view) forceRelease(key string, token uint64, by replication.Requester) (lock replication.Lock, err error) {
	if !v.mayForceRelease(key) {
		return lock, v.refuse("take away", "force_release", key)
	}
	if node, is := v.node.(forceReleaser); is {
		lock, err = node.ForceReleaseFor(key, token, by)
	} else {
		lock, err = v.node.ForceRelease(key, token)
	}
	if err != nil {
		return lock, notReleased(err)
	}
	return lock, nil
}

func (v *view) refuse(what, right, key string) error {
	return failed(http.StatusForbidden, "operator '%s' may not %s the key %q; to allow it, write 'allow %s' with this key into the operator's block in access",
		v.operator.Name, what, key, right)
}

// watch leaves out the events of keys that cannot be seen. Changes of the role have none.
func (v *view) watch(watch replication.Watch) *replication.Watcher {
	if may, wants := v.choice(), watch.Wants; may != nil {
		watch.Wants = func(e *replication.Event) bool {
			return wants(e) && (e.Kind == replication.EventRole || v.sees([]byte(e.Key)))
		}
	}
	return v.node.Watch(watch)
}
