package httplock

import (
	"bufio"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/testca"
)

const labToken = "a-token-for-the-tests-of-the-directive"

// loadExample loads the nth Caddyfile of the manual's page, with the lab's addresses.
func (l *lab) loadExample(n int, oldnew ...string) {
	l.t.Helper()
	page, err := os.ReadFile("../../docs/use/http-limits.md")
	l.must(err)
	examples := regexp.MustCompile("(?s)```\n\\w+.example.com( .*?)```").FindAllStringSubmatch(string(page), -1)
	if len(examples) != 8 {
		l.t.Fatalf("the page has %d examples, and the tests run 8", len(examples))
	}
	replacer := strings.NewReplacer(append(oldnew, "llm:8000", l.backend, "app:8000", l.backend)...)
	l.must(l.loadSite("http://" + l.addr + replacer.Replace(examples[n][1])))
}

// aboutMachine reports whether the machine has caused a warning, whatever the configuration is. A node
// warns of a pause or of a jump of the clock only if that exceeds half of its failure timeout.
func aboutMachine(line string, began time.Time) bool {
	var warning struct {
		Event string
		Limit int
	}
	if json.Unmarshal([]byte(line), &warning) != nil {
		return false
	}
	least := config.DefaultOptions().FailureTimeout / 2
	elapsed := time.Since(began)
	onWallClock := time.Since(began.Round(0))

	switch warning.Event {
	case "file-limit-low":
		return warning.Limit < limits.RecommendedFiles
	case "paused":
		return elapsed > least
	case "clock-jumped":
		return elapsed+(onWallClock-elapsed).Abs() > least
	}
	return false
}

func TestExampleAdmitsFourRequestsAndQueuesOthersInOrder(t *testing.T) {
	inEachProtocol(t, "", func(t *testing.T, l *lab) {
		began := time.Now()
		l.loadExample(0)
		var finishes []func()
		for range 4 {
			_, finish := l.hold("/v1/first")
			finishes = append(finishes, finish)
		}
		var waiting []*call
		for i := range 4 {
			waiting = append(waiting, l.post(fmt.Sprint("/v1/", i), strings.Repeat("prompt", i)))
			l.awaitKey("gpu", 4, i+1)
		}
		_, finishOther := l.hold("/health")
		finishOther()
		finishes[0]()
		for i, c := range waiting {
			a := l.next(fmt.Sprint("/v1/", i))
			l.awaitKey("gpu", 4, 3-i)
			if a.body != strings.Repeat("prompt", i) || a.Header.Get(fence.ModeHeader) != "shared" {
				t.Errorf("request %d arrived with %q and %v", i, a.body, a.Header)
			}
			a.finish()
			c.want(200)
		}
		for _, finish := range finishes[1:] {
			finish()
		}
		for _, line := range regexp.MustCompile(`.*"level":"(warn|error)".*"logger":"[a-z.]*lock.*`).FindAllString(l.log(), -1) {
			if !aboutMachine(line, began) {
				t.Errorf("the log has %s", line)
			}
		}
	})
}

// setPasswords sets the variables of the examples' users, and returns the header Authorization of each.
func setPasswords(t *testing.T) (alice, bob string) {
	for _, name := range []string{"ALICE_PASSWORD_HASH", "BOB_PASSWORD_HASH"} {
		t.Setenv(name, "$2a$04$3TfKkYp24P8lg0wCH95CAOpYjgQ/EuBVtcoiPzOZam1p0KxdaXqjG") // of "password"
	}
	return "Basic YWxpY2U6cGFzc3dvcmQ=", "Basic Ym9iOnBhc3N3b3Jk"
}

func TestExampleRunsOneRequestOfEachUser(t *testing.T) {
	l := newLab(t, "")
	alice, bob := setPasswords(t)
	l.loadExample(1)
	l.get("/").want(401)
	_, finish := l.hold("/", "Authorization", alice)
	var waiting []*call
	for range 10 {
		waiting = append(waiting, l.get("/", "Authorization", alice))
	}
	l.awaitKey("account/alice", 1, 10)
	l.get("/", "Authorization", alice).want(429)
	_, finishBob := l.hold("/bob", "Authorization", bob)
	finishBob()
	finish()
	for i := range waiting {
		a := l.next("/")
		l.awaitKey("account/alice", 1, 9-i)
		a.finish()
	}
	for _, c := range waiting {
		c.want(200)
	}
}

func TestExampleSharesLimitThroughServers(t *testing.T) {
	l := newLab(t, "")
	t.Setenv("LOCK_ACCESS_TOKEN", labToken)
	ca, roots, addr := testca.New(), filepath.Join(t.TempDir(), "ca.pem"), ports.Free(t)
	l.must(testca.WriteRoots(roots, ca))
	l.serveRemote(addr, &tls.Config{Certificates: []tls.Certificate{ca.Issue("locks.test")}}, replication.DefaultOptions())
	t.Setenv("LOCK_ADDR", ports.Free(t)+","+addr)
	t.Setenv("LOCK_TLS_CA", roots)
	t.Setenv("LOCK_TLS_CA_DATA", "unused, because the file exists")
	l.loadExample(2, "tls {\n", "tls {;server_name locks.test;")
	_, finish := l.hold("/")
	l.awaitKey("billing/gpu", 1, 0)
	finish()
	l.awaitKey("billing/gpu", 0, 0)
	if found, _ := filepath.Glob(filepath.Join(caddy.AppDataDir(), "caddylock*")); found != nil {
		t.Errorf("a node has started, and written %s", found)
	}
}

func TestAccessTokenReachesOtherMachinesUnencryptedOnlyWithTLSOff(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("0.0.0.0 does not lead to this machine")
	}
	l, addr := newLab(t, ""), ports.Free(t)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	directive := func(host, more string) string {
		return "lock k {;servers " + strings.Replace(addr, "127.0.0.1", host, 1) + ";access_token " + labToken + more + ";}"
	}

	// 0.0.0.0 is no loopback address, but it leads here.
	if err := l.tryLoad(directive("0.0.0.0", "")); err == nil || !strings.Contains(err.Error(), "add tls, or trust the network with 'tls off'") {
		t.Errorf("got %v, want a refusal with both remedies", err)
	}
	for _, allowed := range []string{directive("0.0.0.0", ";tls off"), directive("localhost", ""), directive("LocalHost", "")} {
		l.load(allowed)
		_, finish := l.hold("/")
		l.awaitKey("k", 1, 0)
		finish()
	}
}

func TestCADataMayBeEmptyOnlyBesideACAFile(t *testing.T) {
	l := newLab(t, "")
	roots := filepath.Join(t.TempDir(), "ca.pem")
	l.must(testca.WriteRoots(roots, testca.New()))
	t.Setenv("LOCK_TLS_CA_DATA", "")
	load := func(ca string) error {
		return l.tryLoad("lock k {;servers " + ports.Free(t) + ";tls {;" + ca + ";ca_data {env.LOCK_TLS_CA_DATA};};}")
	}

	l.must(load("ca " + roots))
	for ca, want := range map[string]string{"": "which is empty", "ca /no/such.pem": "/no/such.pem"} {
		if err := load(ca); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: got %v, want %s", ca, err, want)
		}
	}
}

func TestExampleHandlesRefusalAndLogsToken(t *testing.T) {
	l := newLab(t, "")
	l.loadExample(3)
	a, finish := l.hold("/")
	if got := l.get("/").want(429).body; got != "gpu is busy" {
		t.Errorf("got %q", got)
	}
	finish()
	entry := regexp.MustCompile(`"lock_token":"` + a.Header.Get(fence.Header) + `"`)
	poll.Until(l.t, "the access log has the request", func() bool {
		return entry.MatchString(l.log()) && regexp.MustCompile(`"lock_waited_ms":\d+(\.\d{1,3})?[,}]`).MatchString(l.log())
	})
}

func TestExampleKeepsCallerFromTakingAllSlots(t *testing.T) {
	l := newLab(t, "")
	l.loadExample(4)
	_, first := l.hold("/", "Authorization", "Bearer secret")
	_, second := l.hold("/", "Authorization", "bearer secret")
	third := l.get("/", "Authorization", "BEARER  secret")
	l.awaitKey(fmt.Sprintf("api-key/%.16x", sha256.Sum256([]byte("secret"))), 2, 1)
	l.awaitKey("gpu", 2, 0)
	l.get("/").want(400)
	for _, second := range []string{"x1", "Bearer x1", "Bearer secret", ""} {
		l.get("/", "Authorization", "Bearer secret", "Authorization", second).want(400)
	}
	l.get("/", "Authorization", "Bearer secret x1").want(400)
	l.get("/", "Authorization", "Bearer secret,x1").want(400)
	l.send("OPTIONS", "/", nil).want(400)
	preflight := l.send("OPTIONS", "/", nil, "Origin", "https://app.example.com", "Access-Control-Request-Method", "POST")
	l.next("/").finish()
	preflight.want(200)
	first()
	second()
	l.next("/").finish()
	third.want(200)
}

func TestRequestBeyondLimitGets429(t *testing.T) {
	for _, options := range []string{"wait 10ms", "wait try", "max_requests 1"} {
		t.Run(options, func(t *testing.T) {
			l := newLab(t, "lock k {;"+options+";}")
			_, finish := l.hold("/")
			l.get("/").want(429)
			l.post("/", "body").want(429)
			finish()
			_, finish = l.hold("/")
			finish()
		})
	}
}

func TestStrangersLeaveRoomInNodeAcrossReloads(t *testing.T) {
	l := newLab(t, "")
	l.global = "lock {;max_keys 8;max_lease 29s;}"
	l.load("lock user/{query.id}")
	_, first := l.hold("/?id=1")
	l.load("lock user/{query.id}")
	_, second := l.hold("/?id=2")
	l.get("/?id=3").want(429)
	first()
	second()
}

func TestKeyBeyondServersLimitIsHashed(t *testing.T) {
	l := newLab(t, "")
	l.global = "lock {;max_key_bytes 64;}"
	l.load("lock user/{query.id} {;wait try;}")
	for _, length := range []int{100, 5000} {
		id := strings.Repeat("x", length)
		_, finish := l.hold("/?id=" + id)
		l.awaitKey(fmt.Sprintf("user/%%%%%.16x", sha256.Sum256([]byte(id))), 1, 0)
		l.get("/?id=" + id).want(429)
		finish()
	}
}

func TestWriterWaitsForSharedRequests(t *testing.T) {
	l := newLab(t, "lock /read doc {;shared;};lock /write doc")
	_, first := l.hold("/read")
	_, second := l.hold("/read")
	write := l.get("/write")
	l.awaitKey("doc", 2, 1)
	first()
	second()
	l.next("/write").finish()
	write.want(200)
}

func TestBackEndGetsOnlyTheRealFencingHeaders(t *testing.T) {
	l := newLab(t, "lock k")
	conn := l.dial("POST / HTTP/1.1\nHOST\nfencing-token: 9\nFencing-Token: 9\nFencing~Token: 9\nFencing_Mode: shared\n" +
		"Fencing-Mode: shared\nConnection: fencing-token , X-Hop,Fencing-Mode\nX-Hop: 1\n" +
		"Trailer: Fencing-Token, X-Sum\nTransfer-Encoding: chunked\n\n1\nx\n0\nFencing-Token: 9\nFencing-Mode: shared\nX-Sum: 1\n\n")
	a := l.next("/")
	lock, _, _ := l.node().Lock("k")
	if token, err := fence.FromHeader(a.Header); err != nil || token != lock.Token || a.Header.Get(fence.ModeHeader) != "exclusive" {
		t.Errorf("got %v, want the token %d", a.Header, lock.Token)
	}
	if all := fmt.Sprint(a.Header, a.Trailer); strings.Count(all, "Fencing") != 2 || strings.Contains(all, "X-Hop") || a.Trailer.Get("X-Sum") != "1" {
		t.Errorf("got %s", all)
	}
	a.finish()
	l.wantStatus(bufio.NewReader(conn), 200)
}

// wantStatus reads the head of an answer.
func (l *lab) wantStatus(from *bufio.Reader, status int) *http.Response {
	l.t.Helper()
	answer, err := http.ReadResponse(from, nil)
	l.must(err)
	if answer.StatusCode != status {
		l.t.Fatalf("got %s, want %d", answer.Status, status)
	}
	return answer
}

func TestErrorRouteGetsBodyButNoToken(t *testing.T) {
	l := newLab(t, "")
	l.load("lock /fail other;error /fail 502;lock /k k {;wait 20ms;};handle_errors {;reverse_proxy " + l.backend + ";}")
	_, finish := l.hold("/k")
	for _, path := range []string{"/k", "/fail"} {
		c := l.post(path, "prompt")
		a := l.next(path)
		if a.body != "prompt" || a.Header.Get(fence.Header) != "" {
			t.Errorf("the fallback for %s got %q with %v", path, a.body, a.Header)
		}
		a.finish()
		<-c.done
	}
	finish()
}

func TestLaterHandlersKeepTheirPlaceholders(t *testing.T) {
	l := newLab(t, "route {;lock k;method PUT;request_header X-Seen {method}-{http.request.body}-{http.lock.key};}")
	c := l.post("/", "prompt")
	a := l.next("/")
	if got := a.Header.Get("X-Seen"); got != "PUT-prompt-k" || a.body != "prompt" {
		t.Errorf("got %q and the body %q", got, a.body)
	}
	a.finish()
	c.want(200)
}

func TestLocalNodeAppliesItsRulesToTheAccessToken(t *testing.T) {
	l := newLab(t, "")
	l.global = fmt.Sprintf("lock {;access {;client proxy {;token_sha256 %x;allow acquire gpu user/a*;};};}", sha256.Sum256([]byte(labToken)))
	for directive, want := range map[string]string{
		"lock gpu": "add 'allow acquire gpu'",
		"lock gpu {;per_upstream;access_token " + labToken + ";};reverse_proxy {;lb_policy lock;}": "add 'allow acquire gpu/*'",
		"lock team/{query.id} {;access_token " + labToken + ";}":                                   "add 'allow acquire team/*'",
		"lock gpu {;access_token " + labToken + "x;}":                                              "no client in the access rules has the access token",
	} {
		if err := l.tryLoad(directive); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), labToken) {
			t.Errorf("%s: got %v, want %s", directive, err, want)
		}
	}
	file := filepath.Join(t.TempDir(), "token")
	l.must(os.WriteFile(file, []byte(labToken+"\n"), 0o600))
	l.load("lock user/{query.id} {;unavailable pass;access_token_file " + file + ";}")
	_, finish := l.hold("/?id=alice")
	finish()
	l.get("/?id=bob").want(500)
}

// The first request looks for a server for 5 seconds.
func TestOutageRefusesOrPassesUntilServerReturns(t *testing.T) {
	effort.SkipUnlessFull(t, "takes 6 seconds")
	addr := ports.Free(t)
	l := newLab(t, "lock /refuse k {;servers "+addr+";};lock /pass k {;servers "+addr+";unavailable pass;}")
	left := l.dial("POST /pass HTTP/1.1\nHOST\nContent-Length: 2\n\nhi")
	l.must(left.Close())
	refused := l.get("/refuse")
	for range 2 {
		a, finish := l.hold("/pass", fence.Header, "9")
		if a.Method != "GET" || a.Header.Get(fence.Header) != "" {
			t.Errorf("the back end got %s with %v", a.Method, a.Header)
		}
		finish()
	}
	refused.want(503)
	l.serveRemote(addr, nil, replication.DefaultOptions())
	_, finish := l.hold("/pass")
	l.awaitKey("k", 1, 0)
	finish()
}

func TestOutageDelaysOnlyItsFirstRequests(t *testing.T) {
	missing := []string{"unix/" + filepath.Join(ports.SocketDir(t), "s")}
	for unavailable, want := range map[string]int{"refuse": 503, "pass": 0} {
		synctest.Test(t, func(t *testing.T) {
			d := &Directive{Key: "k", Servers: missing, Unavailable: unavailable}
			if err := d.Provision(caddy.Context{}); err != nil {
				t.Fatal(err)
			}
			defer d.Cleanup()
			for _, limit := range []time.Duration{6 * time.Second, time.Second} {
				w, r, began := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil), time.Now()
				r.Header.Set(fence.Header, "9")
				passed := false
				err := d.ServeHTTP(w, caddyhttp.PrepareRequest(r, caddy.NewReplacer(), w, new(caddyhttp.Server)),
					caddyhttp.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) error {
						passed = r.Header.Get(fence.Header) == ""
						return nil
					}))
				refusal, _ := errors.AsType[caddyhttp.HandlerError](err)
				if refusal.StatusCode != want || passed != (want == 0) || time.Since(began) > limit {
					t.Errorf("%s: got %v after %s, and passed is %t", unavailable, err, time.Since(began), passed)
				}
			}
		})
	}
}

func TestBadDirectiveIsRejectedWithAdvice(t *testing.T) {
	l := newLab(t, "")
	l.global = "lock {;max_lease 1m;}"
	for directive, want := range map[string]string{
		"lock":                                           "has no key",
		"lock /v1/*":                                     "is a matcher",
		"lock {;limit 4;}":                               "has no key",
		"lock gpu 4":                                     "takes one key",
		"lock {http.auth.user.id}":                       "as in user/{http.auth.user.id}",
		"lock k {;limt 4;}":                              "write one of limit, shared",
		"lock k {;limit 0;}":                             "above 0",
		"lock k {;limit 1000001;}":                       "from 1 to 1000000",
		"lock k {;limit 2;shared;}":                      "either shared or limit",
		"lock k {;wait 0s;}":                             "try",
		"lock k {;wait 30;}":                             "30s",
		"lock k {;wait try;max_queue 1;}":                "remove max_queue",
		"lock k {;lease 2m;}":                            "exceeds the max_lease",
		"lock k {;linger 0s;}":                           "or off",
		"lock k {;linger off;hold_until_answered;}":      "remove one of them",
		"lock k {;fallback_limit 1;unavailable refuse;}": "remove it",
		"lock k {;per_upstream;}":                        "add 'lb_policy lock'",
		"lock k;reverse_proxy {;lb_policy lock;}":        "with per_upstream",
		"reverse_proxy {;lb_policy query a {;fallback lock;};}": "cannot be the fallback",
		"lock k {;hash;}":                              "remove hash",
		"lock k {;max_body 1,5MB;}":                    "has a comma",
		"lock k {;max_body lots;}":                     "max_body 10MiB",
		"lock k {;max_body 2MB;max_buffered 1MB;}":     "raise max_buffered",
		"lock k {;unavailable allow;}":                 "refuse or pass",
		"lock k {;servers a;tls on;}":                  "'tls off'",
		"lock k {;tls;}":                               "add servers",
		"lock k {;servers a:b:c;}":                     "a:b:c",
		"lock k {;servers {env.NO_SUCH_VARIABLE};}":    "which is empty",
		"lock k {;servers a;tls {;ca /no/such.pem;};}": "/no/such.pem",
		"lock k {;servers a;tls {;ca_data ca.pem;};}":  "base64",
		"lock k {;servers a;tls {;cert /a.pem;};}":     "write both",
		"lock k {;access_token short;}":                "caddylock access-token",
		"lock k {;access_token a " + labToken + ";}":   "takes one value",
	} {
		if err := l.tryLoad(directive); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), labToken) {
			t.Errorf("%s: got %v, want %s", directive, err, want)
		}
	}
}

// loadFields loads a directive with these fields of JSON. The answer has its key and its mode.
func (l *lab) loadFields(fields string) error {
	return l.loadJSON(fmt.Appendf(nil, `{"admin":{"disabled":true},"logging":{"logs":{"default":{"writer":{"output":"discard"}}}},
		"apps":{"http":{"servers":{"s":{"listen":[%q],"routes":[{"handle":[{"handler":"lock",%s},
		{"handler":"static_response","body":"{http.lock.key} {http.request.header.Fencing-Mode}"}]}]}}}}}`, l.addr, fields))
}

func TestDirectiveInJSON(t *testing.T) {
	l := newLab(t, "")
	for _, fields := range []string{`"limit":2`, `"key":"k","wait":30`, `"key":"k","limit":-1`, `"key":"k","limt":1`, `"key":"k","unavailable":"x"`} {
		if l.loadFields(fields) == nil {
			t.Errorf("%s has loaded", fields)
		}
	}
	for _, wait := range []string{`"try"`, `"1m"`, `1000000000`} {
		l.must(l.loadFields(`"key":"m/{http.request.method}","limit":2,"lease":"10s","wait":` + wait))
		if got := l.get("/").want(200).body; got != "m/GET shared" {
			t.Errorf("got %q", got)
		}
	}
}
