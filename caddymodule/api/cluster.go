package api

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// clusterRoute returns the GET handler of a path that any node answers for its cluster, or nil.
func clusterRoute(path string) serveFunc {
	switch path {
	case "/status":
		return serveStatus
	case "/keys":
		return serveClusterKeys
	case "/browse":
		return fromActive(serveBrowse)
	case "/contended":
		return fromActive(serveContended)
	case "/pools":
		return fromActive(servePools)
	case "/history":
		return serveHistory
	case "/history/contended":
		return serveMostContended
	case "/history/series":
		return serveSeries
	}
	if strings.HasPrefix(path, keyPath) {
		return fromActive(serveKey)
	}
	return nil
}

// withLocal adds the parameter "local" to a route.
func withLocal(serve serveFunc) serveFunc {
	return func(v *view, w http.ResponseWriter, r *http.Request) error {
		query, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil || !query.Has("local") {
			return serve(v, w, r)
		}

		local, err := parameters{query}.optionalBool("local")
		if err != nil {
			return err
		}
		v.local = local != nil && *local
		return serve(v, w, withParameter(r, "local"))
	}
}

// withParameter returns a copy of r in which a parameter has these values, or is absent.
func withParameter(r *http.Request, name string, values ...string) *http.Request {
	query := r.URL.Query()
	query[name] = values

	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return r
}

// peers returns the other nodes that a response should cover.
func (v *view) peers(status *replication.Status) []replication.Peer {
	if v.local {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(status.Peers), func(p replication.Peer) bool { return p.This })
}

// askPeers passes r to all peers at once. It returns their responses, and the peers that gave none.
func askPeers[T any](v *view, r *http.Request) (all []*T, unanswered []adminapi.Gap) {
	status := v.node.Status()
	peers := v.peers(&status)
	responses := make([]T, len(peers))
	errs := make([]error, len(peers))

	var asking sync.WaitGroup
	for i := range peers {
		asking.Go(func() { errs[i] = v.ask(r, &peers[i], &responses[i]) })
	}
	asking.Wait()

	for i, err := range errs {
		switch {
		case err == nil:
			all = append(all, &responses[i])
		case errors.Is(err, errTooOld):
			unanswered = append(unanswered, adminapi.Gap{Node: peers[i].Address, Reason: adminapi.GapTooOld})
		default:
			unanswered = append(unanswered, adminapi.Gap{Node: peers[i].Address, Reason: adminapi.GapUnreachable})
		}
	}
	return all, unanswered
}

// fields is a response whose fields are passed on unread.
type fields map[string]json.RawMessage

func (f fields) set(name, value string) { f[name], _ = json.Marshal(value) } // A string cannot fail.

// askActive returns the active node's response to r, or its error for a key that is not held. It returns
// neither if this node must answer itself.
func (v *view) askActive(r *http.Request) (fields, error) {
	status := v.node.Status()
	peers := v.peers(&status)
	active := slices.IndexFunc(peers, func(p replication.Peer) bool { return p.Address == status.Active })
	if active < 0 {
		return nil, nil
	}

	var response fields
	err := v.ask(r, &peers[active], &response)
	if failure, ok := errors.AsType[*Error](err); ok && failure.Status == http.StatusNotFound {
		return nil, failure
	}
	if err != nil || response == nil {
		return nil, nil
	}

	own := sourceOf(&status)
	response.set("node", own.Node)
	response.set("role", own.Role)
	response.set("active", own.Active)
	response.set("answered_by", own.Active)
	return response, nil
}

// fromActive lets the active node answer a route, because a standby's copy lacks some waiters.
func fromActive(serveCopy serveFunc) serveFunc {
	return func(v *view, w http.ResponseWriter, r *http.Request) error {
		response, err := v.askActive(r)
		switch {
		case err != nil:
			return err
		case response == nil:
			return serveCopy(v, w, r)
		}
		return writeJSON(w, response)
	}
}

// serveClusterKeys is like fromActive for /keys. Each node lists the keys in its own order, so all pages
// must come from the node that gave the first. The cursor of another node's page names it after a dot.
func serveClusterKeys(v *view, w http.ResponseWriter, r *http.Request) error {
	after, began, passedOn := strings.Cut(r.URL.Query().Get("after"), ".")
	if passedOn {
		r = withParameter(r, "after", after)
	} else if after != "" {
		return serveKeys(v, w, r)
	}

	response, _ := v.askActive(r) // A listing is never "not found".
	node := cursor.EncodeToString(response["answered_by"])
	switch {
	case passedOn && (response == nil || node != began):
		return errorf(http.StatusBadRequest, "invalid after: the node that gave the previous page is no longer active or does not answer; list the keys again")
	case response == nil:
		return serveKeys(v, w, r)
	}

	if json.Unmarshal(response["after"], &after) == nil && after != "" {
		response.set("after", after+"."+node)
	}
	return writeJSON(w, response)
}
