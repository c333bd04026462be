package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/caddylock/caddylock/internal/load"
)

// http measures the directives lock and lock_api. It counts requests, so a pair is two.
func (s *suite) http() {
	backEnd, err := s.start(site("", "respond ok"))
	if err != nil {
		s.fail("the back end", "HTTP", err)
		return
	}
	proxy := fmt.Sprintf("reverse_proxy %s {\ntransport http {\nkeepalive_idle_conns_per_host 64\n}\n}", backEnd.siteAddrs[0])
	rows := []*row{
		{setup: site("`reverse_proxy`", proxy), generator: overHTTP(getOwnPath)},
		{setup: site("the same behind `lock`, a free semaphore", "lock gpu {\nlimit 1000\n}\n"+proxy), generator: overHTTP(getOwnPath)},
		{setup: site("the same behind `lock`, a key for each caller", "lock user/{path.0}\n"+proxy), generator: overHTTP(getOwnPath)},
		{setup: site("`respond`", "respond ok"), generator: overHTTP(getOwnPath)},
		{setup: site("`lock_api`", "lock_api"), generator: overHTTP(apiPair)},
		{setup: setup{name: "etcd's JSON gateway", product: etcd}, generator: overHTTP(gatewayPair)},
	}
	loads := connections(1, 32)
	s.compare(loads, rows...)
	addRates(s.table("HTTP", "requests per second (µs of CPU)", "1 connection", "32 connections"), loads, rows...)
}

// overHTTP returns a generator with an HTTP/1.1 connection and a key for each caller.
func overHTTP(newCaller func(c *conn, key string) caller) generator {
	return func(s *suite, v *service, w load.Workload) (turn, error) {
		callers := make([]caller, w.Connections)
		for i := range callers {
			c, err := v.dial(v.httpAddr())
			if err != nil {
				return nil, err
			}
			callers[i] = newCaller(c, fmt.Sprint("key-", i))
		}
		return s.repeat(v, callers), nil
	}
}

// httpAddr returns the address at which the service answers HTTP.
func (v *service) httpAddr() string {
	if len(v.sites) > 0 {
		return v.siteAddrs[0]
	}
	return v.addrs[0]
}

// sendHTTP costs less than [http.Client], which would compete with the server for the cores.
func (c *conn) sendHTTP(method, target, body string) error {
	c.out = fmt.Appendf(c.out[:0], "%s %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s", method, target, len(body), body)
	return c.send(c.out)
}

// askHTTP sends a request, and checks the status of the response.
func (c *conn) askHTTP(method, target, body string, status int) (http.Header, []byte, error) {
	if err := c.sendHTTP(method, target, body); err != nil {
		return nil, nil, err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != status {
		err = fmt.Errorf("%s %s: got %s, want %d: %s", method, target, response.Status, status, answer)
	}
	return response.Header, answer, err
}

func getOwnPath(c *conn, key string) caller {
	return func(*load.Histogram) (int, error) {
		_, answer, err := c.askHTTP(http.MethodGet, "/"+key, "", http.StatusOK)
		if err == nil && string(answer) != "ok" {
			err = fmt.Errorf("got %q, want the answer of the back end", answer)
		}
		return 1, err
	}
}

func apiPair(c *conn, key string) caller {
	return func(*load.Histogram) (int, error) {
		granted, _, err := c.askHTTP(http.MethodPost, "/"+key+"?lease=60s", "", http.StatusOK)
		if err == nil {
			_, _, err = c.askHTTP(http.MethodDelete, "/"+key+"?token="+granted.Get("Fencing-Token"), "", http.StatusNoContent)
		}
		return 2, err
	}
}

// gatewayPair uses etcd's lock service, with one lease for all pairs of the connection.
func gatewayPair(c *conn, key string) caller {
	var answer struct{ ID, Key string }
	post := func(path string, request map[string]any) error {
		body, _ := json.Marshal(request) // It has only strings, bytes and numbers.
		_, body, err := c.askHTTP(http.MethodPost, path, string(body), http.StatusOK)
		if err != nil {
			return err
		}
		return json.Unmarshal(body, &answer)
	}
	return func(*load.Histogram) (int, error) {
		if answer.ID == "" {
			if err := post("/v3/lease/grant", map[string]any{"TTL": 300}); err != nil {
				return 0, err
			}
		}
		if err := post("/v3/lock/lock", map[string]any{"name": []byte(key), "lease": answer.ID}); err != nil {
			return 0, err
		}
		return 2, post("/v3/lock/unlock", map[string]any{"key": answer.Key})
	}
}
