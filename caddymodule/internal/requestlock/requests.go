package requestlock

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxShownBytes limits each value that a caller contributes to a [Request].
const maxShownBytes = 256

// Request describes a request that has a slot. It leaves out the query, which may have secrets.
type Request struct {
	Key string `json:"key"`
	// Token is empty if the request has passed without a lock.
	Token    string `json:"token,omitempty"`
	Method   string `json:"method"`
	Host     string `json:"host"`
	Path     string `json:"path"`
	ClientIP string `json:"client_ip"`
	// Held is how long the request has had its slot, in seconds.
	Held float64 `json:"held"`
	// CallerLeft reports whether the request only waits for the answer of its back end.
	CallerLeft bool `json:"caller_left"`
}

// describe returns the fields of a Request that never change.
func describe(r *http.Request) Request {
	path := r.URL.Path
	if sent, ok := r.Context().Value(caddyhttp.OriginalRequestCtxKey).(http.Request); ok {
		path = sent.URL.Path
	}
	ip, _ := caddyhttp.GetVar(r.Context(), caddyhttp.ClientIPVarKey).(string)
	return Request{Method: r.Method, Host: r.Host[:min(len(r.Host), maxShownBytes)], Path: path[:min(len(path), maxShownBytes)], ClientIP: ip}
}

// Running returns the requests of this process that have a slot, the longest holder first.
func Running() []Request {
	requests := []Request{}
	eachUsage(func(u *usage) {
		for h := range u.allHolds {
			if !h.running {
				continue
			}

			request := h.request
			request.Key = cmp.Or(h.upstream, h.line.key)
			if h.lock != nil {
				request.Key, request.Token = h.lock.Key(), wire.FormatToken(h.lock.Token())
			}
			request.Held = float64(time.Since(h.since).Milliseconds()) / 1e3
			request.CallerLeft = h.visit.caller.Err() != nil
			requests = append(requests, request)
		}
	})

	slices.SortStableFunc(requests, func(a, b Request) int { return cmp.Compare(b.Held, a.Held) })
	return requests
}
