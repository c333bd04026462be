package caddymodule

import (
	"context"
	"fmt"
	"net/http"

	"github.com/caddylock/caddylock/replication"
)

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
	if err == nil && !operator.Handoff {
		err = fmt.Errorf("operator '%s' may not %s; add 'allow handoff' to the operator's block in access", operator.Name, action)
	}
	if err != nil {
		a.api.LogRefusal(r, err)
		return nil, by, apiError(http.StatusForbidden, err)
	}
	return node, a.api.RequesterOf(operator, r), nil
}
