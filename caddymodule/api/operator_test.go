package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/testnode"
)

// operatorCase is an operator's block: one right allowed on keys, and one right denied on own/*.
type operatorCase struct {
	keys            string // own/ or all keys
	allowed, denied access.Right
}

func operatorCases() (all []operatorCase) {
	rights := []access.Right{0, access.Look, access.ForceRelease}
	for _, keys := range []string{"", "own/"} {
		for _, allowed := range rights {
			for _, denied := range rights {
				all = append(all, operatorCase{keys, allowed, denied})
			}
		}
	}
	return all
}

// operator converts the case to access rules.
func (d operatorCase) operator() access.Operator {
	return access.Operator{Client: access.Client{
		Name:    fmt.Sprintf("%+v", d),
		Grants:  []access.Grant{{Right: d.allowed, Key: d.keys, Prefix: true}},
		Denials: []access.Grant{{Right: d.denied, Key: "own/", Prefix: true}},
	}}
}

// mayLook and mayForceRelease model the documented rules: force_release includes look, and deny
// look removes both.
func (d operatorCase) mayLook(key string) bool {
	return d.allowed != 0 && strings.HasPrefix(key, d.keys) && !(d.denied == access.Look && strings.HasPrefix(key, "own/"))
}

func (d operatorCase) mayForceRelease(key string) bool {
	return d.allowed == access.ForceRelease && strings.HasPrefix(key, d.keys) && !(d.denied != 0 && strings.HasPrefix(key, "own/"))
}

func (d operatorCase) mayLookAtAll() bool { return d.keys == "" && d.mayLook("own/") }

// Every combination of rights is tried on the JSON endpoints.
func TestOperatorRightsMatrix(t *testing.T) {
	s := newServer(t)
	options, all := replication.DefaultOptions(), operatorCases()
	policy := access.Policy{Grants: []access.Grant{{Right: access.Acquire, Prefix: true}}}
	for _, d := range all {
		policy.Operators = append(policy.Operators, d.operator())
	}
	options.Access = policy.Rules()
	s.node.Reconfigure(testnode.Settings(options))
	var asking atomic.Int64
	s.handler.config.Operator = func(operators access.Operators, _ *http.Request) (*access.Operator, error) {
		return &operators[asking.Load()], nil
	}
	keys := []string{"others", "own/x"}
	for _, key := range keys {
		s.acquire(key)
	}
	for i, d := range all {
		asking.Store(int64(i))
		may := map[string]bool{
			"GET /status": true, "GET /keys": true, "GET /contended": true,
			"GET /usages": d.mayLookAtAll(), "GET /denials": d.mayLookAtAll(), "GET /may?op=acquire&key=x": d.mayLookAtAll(),
		}
		var seen []string
		for _, key := range keys {
			may["GET /keys/"+key], may["DELETE /keys/"+key+"?token=1"] = d.mayLook(key), d.mayForceRelease(key)
			may["GET /keys/"+key+"?after=1"], may["DELETE /keys/"+key+"?through=1"] = d.mayLook(key), d.mayForceRelease(key)
			if d.mayLook(key) {
				seen = append(seen, key)
			}
		}
		for request, allowed := range may {
			method, path, _ := strings.Cut(request, " ")
			var resp any
			if status := s.request(method, "/lock"+path, &resp); allowed == (status == http.StatusForbidden) {
				t.Errorf("operator %+v, %s: got %d %v, want allowed = %t", d, request, status, resp, allowed)
			}
		}
		var page adminapi.Page
		s.request(http.MethodGet, "/lock/keys", &page)
		var listed []string
		for _, l := range page.Keys {
			listed = append(listed, l.Text)
		}
		if slices.Sort(listed); !slices.Equal(listed, seen) {
			t.Errorf("operator %+v is shown %q, want %q", d, listed, seen)
		}
	}
}
