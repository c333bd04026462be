package lockapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const multipartBody = "--b\r\nContent-Disposition: form-data; name=\"lease\"\r\n\r\n1m\r\n--b--\r\n"

var validRequests = []struct {
	line, contentType string
	want              request
}{
	{"POST /k?lease=30&wait=1m30s&name=job&limit=3", "", request{lease: 30 * time.Second, wait: 90 * time.Second, name: "job", limit: 3}},
	{"POST /k?lease=0.0001&wait=forever&shared&", "", request{lease: time.Millisecond, wait: wire.Forever, shared: true}},
	{"POST /?key=k&lease=2+min&wait=try&shared=0&limit=2", "", request{lease: 2 * time.Minute, limit: 2}},
	{"POST /k?limit=010&lease=３０&wait=“try”&shared='no'", "", request{lease: 30 * time.Second, limit: 10}},
	{"POST /k?key=k lease=1d&shared=True\n", "application/x-www-form-urlencoded", request{lease: 24 * time.Hour, shared: true}},
	{`POST / {"key": "\u006b", "lease": 1.5, "wait": 1e1, "limit": 2.0, "name": null}`, "application/json; charset=utf-8", request{lease: 1500 * time.Millisecond, wait: 10 * time.Second, limit: 2}},
	{`POST /k {"shared": true, "name": "\ud83d\ude00\\ud800"}`, "application/x-www-form-urlencoded", request{shared: true, name: `😀\ud800`}},
	{"POST /k \ufeff {}", "", request{}},
	{"POST /k " + multipartBody, "multipart/form-data; boundary=b", request{lease: time.Minute}},
	{`PATCH /k?lease=1s {"token": 1928545113132236801}`, "", request{lease: time.Second, token: 1928545113132236801}},
	{"DELETE /k?token=%2217%22", "", request{token: 17}},
	{"HEAD /k", "", request{}},
}

func TestParametersAreReadInEveryForm(t *testing.T) {
	t.Parallel()
	for _, c := range validRequests {
		r := newRequest(t.Context(), c.line, "Content-Type: "+c.contentType)
		got, err := parseRequest(r, r.URL)
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		if c.want.method, c.want.key, c.want.given = r.Method, "k", got.given; !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.line, *got, c.want)
		}
	}
}

var invalidRequests = []struct {
	line, header string
	status       int
	code, cause  string
}{
	{"PUT /k", "", 405, "malformed", "use POST"},
	{"POST /k?ttl=1", "", 400, "malformed", `"ttl"; POST takes key, lease`},
	{`POST /k {"ttl": 1}`, "", 400, "malformed", `"ttl"`},
	{"POST /k?token=1", "", 400, "malformed", `"token"`},
	{"GET /?wait=1", "", 400, "malformed", `"wait"`},
	{"POST /k?lease=1 lease=2", "", 400, "malformed", "lease is repeated"},
	{`POST / {"key": "a", "key": "b"}`, "", 400, "malformed", "key is repeated"},
	{"POST /?key=100%", "", 400, "malformed", "%25"},
	{"POST /", "", 400, "bad-key", "missing"},
	{"GET /?key=", "", 400, "bad-key", "empty"},
	{"POST /a?key=b", "", 400, "bad-key", "another key"},
	{"POST /a%0AR%201%20b", "", 400, "bad-key", "line break"},
	{"POST /?key=a%0D", "", 400, "bad-key", "line break"},
	{"POST /a%00", "", 400, "bad-key", "NUL"},
	{"POST /" + strings.Repeat("k", 1025), "", 400, "bad-key", "1025 bytes"},
	{`POST / {"key": "\ud800"}`, "", 400, "malformed", "Unicode"},
	{"POST / {\"key\": \"\xff\"}", "", 400, "malformed", "Unicode"},
	{"POST /k?lease=", "", 400, "bad-lease", "a duration"},
	{"POST /k?lease=0", "", 400, "bad-lease", "at least 1ms"},
	{"POST /k?lease=NaN", "", 400, "bad-lease", "a duration"},
	{"POST /k?lease=1y", "", 400, "bad-lease", `no unit "y"`},
	{"POST /k?wait=-1", "", 400, "bad-wait", "negative"},
	{"POST /k?wait=1e10", "", 400, "bad-wait", "too long"},
	{"POST /k?limit=0", "", 400, "bad-limit", "from 1"},
	{"POST /k?limit=1.5", "", 400, "bad-limit", "whole"},
	{"POST /k?limit=1.000", "", 400, "bad-limit", "such as 1000"},
	{"POST /k?limit=2k", "", 400, "bad-limit", "has a unit"},
	{"POST /k?lease=1h30", "", 400, "bad-lease", "1h30m"},
	{"POST /k?limit=NaN", "", 400, "bad-limit", "whole"},
	{"POST /k?shared=", "", 400, "bad-limit", "true or false"},
	{"POST /k?shared&limit=1", "", 400, "bad-limit", "one of them"},
	{"PATCH /k?token=1", "", 400, "bad-lease", "lease is missing"},
	{"DELETE /k", "", 400, "malformed", "token is missing"},
	{"DELETE /k?token=null", "", 400, "malformed", "digits"},
	{`DELETE /k {"token": 1.9285451131322368e18}`, "", 400, "malformed", "in a string"},
	{`POST / {"key": false}`, "", 400, "malformed", "key is false"},
	{`POST /k {"lease": [1]}`, "", 400, "malformed", "array"},
	{`POST /k {"lease": 1} {}`, "", 400, "malformed", "not valid JSON"},
	{"POST /k []", "Content-Type: application/json", 400, "malformed", "not a JSON object"},
	{"POST /k x", "Content-Type: multipart/form-data", 400, "malformed", "multipart"},
	{"POST /k <lease/>", "Content-Type: text/xml", 415, "malformed", "JSON or a form"},
	{"POST /k name=" + strings.Repeat("n", maxBodyBytes), "", 413, "malformed", "16384 bytes"},
	{"POST /k", `Idempotency-Key: ""`, 400, "malformed", "Idempotency-Key"},
}

func TestBadRequestsNameTheirCause(t *testing.T) {
	run(t, nil, func(s *server) {
		for _, c := range invalidRequests {
			if a := s.wantProblem(c.status, c.code, c.line, c.header); !strings.Contains(a.Detail, c.cause) {
				s.Errorf("%.100s: got %q, want it to contain %q", c.line, a.Detail, c.cause)
			}
		}
		s.wantState(0, 0)
	})
}

func TestUnclearPathIsRejected(t *testing.T) {
	t.Parallel()
	for sent, routed := range map[string]string{
		"//locks/a":       "/a",
		"/x/../locks/a":   "/a",
		"/a/b/..%2Fb%2Fx": "/b/x", // The prefix could be /a or /a/b.
		"/locks/a//b":     "/rewritten/a/b",
		"/locks" + strings.Repeat("/", maxPathBytes): "/",
	} {
		from, err := url.ParseRequestURI(sent)
		if err != nil {
			t.Fatal(err)
		}
		if key, err := keyInPath(from, &url.URL{Path: routed}); err == nil {
			t.Errorf("%.50s: got the key %q, want an error", sent, key)
		}
	}
}

// Whatever is accepted must reach the node as one valid request for the same key.
func FuzzRequest(f *testing.F) {
	for _, c := range validRequests {
		f.Add(c.line, c.contentType, "Bearer "+shopToken)
	}
	for _, c := range invalidRequests {
		f.Add(c.line, strings.TrimPrefix(c.header, "Content-Type: "), "Bearer a\nb")
	}
	f.Fuzz(func(t *testing.T, line, contentType, authorization string) {
		method, rest, _ := strings.Cut(line, " ")
		target, body, _ := strings.Cut(rest, " ")
		sent, err := url.ParseRequestURI(target)
		if err != nil {
			return
		}
		header := http.Header{"Content-Type": {contentType}, "Authorization": {authorization}}
		q, err := parseRequest(&http.Request{Method: method, URL: sent, Header: header, Body: io.NopCloser(strings.NewReader(body)), ContentLength: -1}, sent)
		if err != nil {
			if p, ok := errors.AsType[*problem](err); !ok || p.Status/100 != 4 || len(p.Detail) > 2000 {
				t.Fatalf("got %v, want a short problem of the caller", err)
			}
			return
		}
		hello := (&session{clientID: clientID(q), number: 1, from: sender{accessToken: q.accessToken}}).appendHello(nil)
		parseLine(t, bytes.TrimSuffix(hello, []byte("K 0 can facts details\n")))
		if q.key == "" {
			return
		}
		acquire := wire.Request{Op: wire.OpAcquire, Key: []byte(q.key), Lease: max(q.lease, time.Millisecond), Wait: q.wait, Limit: q.holders()}
		if got := parseLine(t, wire.AppendRequest(nil, &acquire)); string(got.Key) != q.key || got.Lease != acquire.Lease || got.Wait != q.wait {
			t.Fatalf("the node reads %+v, want %+v", got, acquire)
		}
		wantSameKeyInEveryForm(t, q.key)
	})
}

func parseLine(t *testing.T, line []byte) (r wire.Request) {
	t.Helper()
	if err := wire.ParseRequest(line[:len(line)-1], &r); err != nil || strings.Count(string(line), "\n") != 1 {
		t.Fatalf("%q is not one request: %v", line, err)
	}
	return r
}

func wantSameKeyInEveryForm(t *testing.T, key string) {
	t.Helper()
	lines := []string{"POST /" + url.PathEscape(key), "POST /?key=" + url.QueryEscape(key), "POST / key=" + url.QueryEscape(key)}
	if quoted, err := json.Marshal(key); err == nil && utf8.ValidString(key) {
		lines = append(lines, fmt.Sprintf(`POST / {"key":%s}`, quoted))
	}
	for _, line := range lines {
		r := newRequest(t.Context(), line)
		if q, err := parseRequest(r, r.URL); err != nil || q.key != key {
			t.Fatalf("%s: got %+v and %v, want the key %q", line, q, err, key)
		}
	}
}
