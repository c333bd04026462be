package httplock

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// leaveRunning makes the caller of the only running request leave, and waits until Caddy knows it.
func (l *lab) leaveRunning(c *call) {
	l.t.Helper()
	c.leave()
	poll.Until(l.t, "the request runs without its caller", func() bool {
		running := requestlock.Running()
		return len(running) == 1 && running[0].CallerLeft
	})
}

func TestSlotIsKeptUntilTheBackEndAnswers(t *testing.T) {
	inEachProtocol(t, "lock k", func(t *testing.T, l *lab) {
		c := l.post("/", "prompt")
		a := l.next("/")
		l.leaveRunning(c)

		retry := l.post("/retry", "prompt")
		l.awaitKey("k", 1, 1)
		l.must(a.Context().Err())
		a.finish()
		l.next("/retry").finish()
		retry.want(200)
	})
}

func TestLingerBoundsTheWaitForAnAnswer(t *testing.T) {
	l := newLab(t, "lock k {;linger 20ms;}")
	c := l.get("/")
	a := l.next("/")
	c.leave()
	l.awaitCancel(a)
}

func TestStreamEndsWithItsCaller(t *testing.T) {
	l := newLab(t, "lock k")
	conn := l.dial("GET / HTTP/1.1\nHOST\n\n")
	a := l.next("/")
	l.must(a.stream("first"))
	l.wantStatus(bufio.NewReader(conn), 200)
	l.must(conn.Close())
	l.awaitCancel(a)

	t.Log("the stream begins after the caller has left")
	c := l.get("/")
	a = l.next("/")
	l.leaveRunning(c)
	l.must(a.stream("first"))
	l.awaitCancel(a)
}

func TestRequestIsNotRetriedAfterItsCallerHasLeft(t *testing.T) {
	l := newLab(t, "lock k;reverse_proxy "+ports.Free(t)+" {;lb_try_duration 1h;lb_try_interval 10ms;}")
	c := l.get("/")
	l.awaitKey("k", 1, 0)
	c.leave()
	l.awaitKey("k", 0, 0)
}

func TestAPIBehindTheDirectiveStopsWaitingWithItsCaller(t *testing.T) {
	l := newLab(t, "lock /hold k;lock /k all;lock_api /k")
	_, finish := l.hold("/hold")
	c := l.post("/k?wait=1h", "")
	l.awaitKey("k", 1, 1)
	c.leave()
	l.awaitKey("k", 1, 0)
	finish()
}

func TestLimitHoldsBesideARewrite(t *testing.T) {
	const lock = "lock /v1/* k {;wait try;};"
	l := newLab(t, "")
	for _, directives := range []string{
		lock + "uri strip_prefix /v1",
		lock + "rewrite /v1/work /work",
		lock + "root " + t.TempDir() + ";try_files {path} /work {;policy first_exist_fallback;}",
		"handle_path /v1/* {;" + lock + "}",
		"uri strip_prefix /v1;route {;" + lock + "}",
		"rewrite /v1/work /work;handle {;route {;" + lock + "};}",
		"handle_path /v1/* {;route {;" + lock + "};}",
		"@v1 path_regexp ^/v1/;lock @v1 k {;wait try;};uri strip_prefix /v1",
		"lock /work k {;wait try;};uri strip_prefix /v1",
	} {
		for _, site := range []string{"http://" + l.addr, strings.TrimPrefix(l.addr, "127.0.0.1")} {
			t.Log(site, directives)
			l.must(l.loadSite(site + " {;" + directives + ";reverse_proxy " + l.backend + ";}"))
			first := l.get("/v1/work")
			a := l.next("/work")
			l.get("/v1/work").want(429)

			other := l.get("/other")
			l.nextAny().finish()
			a.finish()
			wantAll([]*call{first, other}, 200)
		}
	}
}

func TestKeyHasThePathThatItsMatcherAccepted(t *testing.T) {
	const lock = "lock /orders/* order/{path.1} {;wait try;};"
	l := newLab(t, "")
	for directives, rewritten := range map[string]string{
		lock + "uri strip_prefix /orders":                                      "/7/pay",
		lock + "rewrite * /index.php":                                          "/index.php",
		lock + "lock /orders/7/* all {;limit 9;};rewrite * /index.php":         "/index.php",
		"lock /orders/* step/{path.2};" + lock + "rewrite * /index.php":        "/index.php",
		"handle_path /orders/* {;" + lock + "}":                                "/7/pay",
		"handle_path /orders/* {;lock order/{path.0} {;wait try;};}":           "/7/pay",
		"lock /7/* order/{path.0} {;wait try;};uri strip_prefix /orders":       "/7/pay",
		"lock /orders/* order/{query.id} {;wait try;};rewrite * /?id={path.1}": "/",
		"lock /orders/* order/{query.o} {;wait try;};rewrite * /?p={path}":     "/",
		"handle /orders/* {;uri strip_prefix /orders;" + lock + "}":            "/7/pay",
	} {
		t.Log(directives)
		l.load(directives)
		first := l.get("/orders/7/pay?o=7")
		a := l.next(rewritten)
		l.awaitKey("order/7", 1, 0)
		l.get("/orders/7/cancel?o=7").want(429)
		a.finish()
		first.want(200)
	}
}

func TestEverySpellingOfAPathHasOneKey(t *testing.T) {
	const lock = "lock /orders/* order/{path.1} {;wait try;};"
	l := newLab(t, "")
	for _, directives := range []string{lock, lock + "uri strip_prefix /orders", "lock order/{path.1} {;wait try;}"} {
		t.Log(directives)
		l.load(directives + ";respond /*/pay 204;respond /orders/*/pay 204")
		first := l.get("/orders//7/hold")
		a := l.nextAny()
		if !strings.Contains(directives, "uri") && a.URL.Path != "/orders//7/hold" {
			t.Errorf("the back end got %s, want the path as it was sent", a.URL.Path)
		}
		for _, path := range []string{"/orders/7/pay", "//orders/7/pay", "/orders//7/pay", "/orders/./7/pay", "/orders/8/../7/pay", "/x/../orders/7/pay"} {
			l.get(path).want(429)
		}
		a.finish()
		first.want(200)
	}
}

func TestLoadingWarnsOfRewritesThatHideRequestsOrChangeKeys(t *testing.T) {
	l := newLab(t, "")
	for directives, want := range map[string]string{
		"@v1 `path('/v1/*')`;lock @v1 k;uri strip_prefix /v1":             "inside a route block",
		"lock /v1/* k;request_header /v1/* A b;uri strip_prefix /v1":      "inside a route block",
		"lock /v1/* k;uri strip_prefix /v1":                               "",
		"uri query -a;route {;@a query a=1;lock @a k;}":                   "inside a route block",
		"handle_path /b/* {;vars a b;};handle {;@a query a=1;lock @a k;}": "",

		"@a not path /free/*;lock @a k;uri strip_prefix /v1":           "inside a route block",
		"@a not path /free/*;route {;lock @a k;uri strip_prefix /v1;}": "",
		"@a not header A b;lock @a k;uri strip_prefix /v1":             "",
		"@a method POST;lock @a k;method PUT":                          "inside a route block",
		"@a not method GET;method GET;route {;lock @a k;}":             "inside a route block",
		"@a {;method POST;path /v1/*;};lock @a k;method PUT":           "inside a route block",
		"@a method POST;lock @a k;uri strip_prefix /v1":                "",

		"lock k/{path.1};rewrite * /index.php":      "made of the rewritten path",
		"lock /a/* k/{path.1};rewrite * /index.php": "",
		"handle_path /a/* {;lock k/{path.0};}":      "",

		"handle /a/* {;uri strip_prefix /a;lock k/{path.1};}":         "made of the rewritten path",
		"uri strip_prefix /a;handle {;lock k/{path.1};}":              "made of the rewritten path",
		"uri /a/* strip_prefix /a;lock k/{path.1}":                    "made of the rewritten path",
		"uri /a/* strip_prefix /a;lock /a/* k/{path.1}":               "made of the rewritten path",
		"uri replace /a /b/c;lock k/{path.1}":                         "made of the rewritten path",
		"lock /a/* k/{path.1};rewrite * /a/index.php":                 "made of the rewritten path",
		"lock /a/* k/{path.1};uri replace /a /a/v2":                   "made of the rewritten path",
		"handle /a/* {;uri strip_prefix /a;lock /a/* k/{path.1};}":    "",
		"handle /a/* {;uri strip_prefix /a;lock k;}":                  "",
		"handle_path /a/* {;lock /1/* j;handle {;lock k/{path.0};};}": "",
		"route {;lock k/{path.1};uri strip_prefix /a;}":               "",
		"route {;lock /a/* k/{path.1};rewrite * /a/index.php;}":       "",
		"lock /a/* k/{path.1};rewrite /old/* /a/{path.1}":             "",
		"lock /a/* k/{path.1};rewrite * {path}/":                      "",
		"uri query -a;lock k/{path.1}":                                "",

		"uri strip_prefix /api;lock /api/* t/{path.0}":                     "share one key",
		"uri strip_prefix /api;lock /api* t/{path.0}/{query.a}":            "share one key",
		"uri strip_prefix /api/v1;lock /api/v1/*/jobs t/{path.0}":          "share one key",
		"handle_path /api/* {;lock /api/* t/{path.0};}":                    "share one key",
		"uri path_regexp ^/api/ /;lock /api/* t/{path.0}":                  "share one key",
		"uri strip_prefix /api;@a path_regexp ^/api/.+;lock @a t/{path.0}": "share one key",
		"uri strip_prefix /api;lock /api/t/* t/{path.1}":                   "share one key",
		"uri strip_prefix /api;lock /api/* t/{path.1}":                     "",
		"uri strip_prefix /api;lock /api/* t/{path}":                       "",
		"uri strip_prefix /api;lock /api/* t/{path.0}/{path.1}":            "",
		"uri strip_prefix /api;lock /jobs/* t/{path.0}":                    "",
		"uri strip_prefix /api;lock /api/export t/{path}":                  "",
		"uri strip_prefix /a;@a path /a/* /b/*;lock @a t/{path.0}":         "",
		"rewrite * /index.php;lock /api/* t/{path.0}":                      "",
		"lock /api/* t/{path.0}":                                           "",
	} {
		before := len(l.log())
		l.load(directives)
		if log := l.log()[before:]; !strings.Contains(log, want) || strings.Contains(log, "option-unusual") != (want != "") {
			t.Errorf("%s: got the log\n%s\nwant the warning %q", directives, log, want)
		}
	}
}

func TestSmallBodyArrivesBeforeItTakesASlot(t *testing.T) {
	l := newLab(t, "lock k")
	for head, body := range map[string]string{
		"Content-Length: 2": "{}",
		"Content-Type: application/json\nTransfer-Encoding: chunked": "2\r\n{}\r\n0\r\n\r\n",
	} {
		stalled := l.dial("POST /slow HTTP/1.1\nHOST\nExpect: 100-continue\n" + head + "\n\n")
		answers := bufio.NewReader(stalled)
		l.wantStatus(answers, 100)
		_, finish := l.hold("/other")
		finish()

		_, _ = io.WriteString(stalled, body)
		a := l.next("/slow")
		if a.body != "{}" {
			t.Errorf("got the body %q", a.body)
		}
		a.finish()
		l.wantStatus(answers, 200)
	}
}

func TestStreamInBothDirectionsIsAnsweredBeforeItsBodyEnds(t *testing.T) {
	l := newLab(t, "")
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		for lines := bufio.NewScanner(r.Body); lines.Scan(); {
			_ = (&arrival{w: w}).stream(lines.Text())
		}
	}))
	t.Cleanup(echo.Close)
	l.useProtocol("HTTP/2")

	for _, site := range []string{"lock k;reverse_proxy %s", "lock k {;per_upstream;};reverse_proxy %s {;lb_policy lock;}"} {
		l.load(fmt.Sprintf(site, echo.URL))
		body, sender := io.Pipe()
		answer, err := l.client.Post("http://"+l.addr, "application/grpc", io.MultiReader(strings.NewReader("a\n"), body))
		l.must(err)
		_, _ = io.WriteString(sender, "b\n")
		_, err = io.ReadFull(answer.Body, make([]byte, 2))
		l.must(err)
		l.must(sender.Close())
		_, err = io.ReadAll(answer.Body)
		l.must(err)
	}
}

func TestWaitDoesNotUseUpTheWriteTimeout(t *testing.T) {
	effort.SkipIfQuick(t)
	inEachProtocol(t, "", func(t *testing.T, l *lab) {
		l.global = "servers " + l.addr + " {;protocols h1 h2 h2c;timeouts {;write 3s;};}"
		l.load("@long not path /short;lock @long k;lock /short k {;wait 3100ms;}")
		a, _ := l.hold("/")
		calls := l.queue("k", 1, 1)
		l.get("/short").want(429)

		a.finish()
		l.next("/0").finish()
		wantAll(calls, 200)
	})
}

func TestTryWaitsBrieflyForAStreamToItsOwnCaller(t *testing.T) {
	l := newLab(t, "lock k {;wait try;};handle_errors {;respond {http.lock.waited} 429;}")
	conn := l.dial("GET / HTTP/1.1\nHOST\n\n")
	l.must(l.next("/").stream("[DONE]"))
	l.wantStatus(bufio.NewReader(conn), 200)
	if waited, _ := time.ParseDuration(l.get("/").want(429).body); waited < 90*time.Millisecond {
		t.Errorf("the request was refused after %s", waited)
	}
}

// observedWriter calls observe after each write and flush.
type observedWriter struct {
	*httptest.ResponseRecorder
	observe func()
}

func (w observedWriter) Write(p []byte) (int, error) {
	defer w.observe()
	return w.ResponseRecorder.Write(p)
}

func (w observedWriter) Flush() { w.observe() }

func TestCallerThatMayNotWaitHasItsAnswerOnlyAfterTheRelease(t *testing.T) {
	l, addr := newLab(t, ""), ports.Free(t)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	d := &Directive{Key: "k", Wait: "try", Servers: []string{addr}}
	l.must(d.Provision(caddy.Context{}))
	defer d.Cleanup()

	for _, answer := range []string{"", "answer"} {
		sent := httptest.NewRecorder()
		w := observedWriter{sent, func() {
			if sent.Body.String() == answer && len(requestlock.Running()) > 0 {
				t.Errorf("the caller has all of %q while the slot is taken", answer)
			}
		}}
		r := caddyhttp.PrepareRequest(httptest.NewRequest("GET", "/", nil), caddy.NewReplacer(), w, new(caddyhttp.Server))
		l.must(d.ServeHTTP(w, r, caddyhttp.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) error {
			w.Header().Set("Content-Length", fmt.Sprint(len(answer)))
			_, _ = io.Copy(w, strings.NewReader(answer))
			return http.NewResponseController(w).Flush()
		})))
		if sent.Body.String() != answer {
			t.Errorf("got %q, want %q", sent.Body, answer)
		}
	}
}
