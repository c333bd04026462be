package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// lockSite returns a site with lock_api under /locks/, and the directive lock on some other paths.
func lockSite(addr string) string {
	return "http://" + addr + ` {
	bind 127.0.0.1
	handle_path /locks/* {
		lock_api
	}
	lock /exclusive page {
		wait try
	}
	lock /shared readers {
		shared
	}
	lock /limited pool {
		limit 2
		wait try
	}
	lock /queued queued {
		max_queue 1
		wait 1h
	}
	lock /upload upload {
		max_body 4
	}
	lock /user user/{query.name}
	lock /hashed secret/{query.name} {
		hash
	}
	respond "key={http.lock.key} token={http.lock.token} header={header.Fencing-Token} mode={header.Fencing-Mode} waited={http.lock.waited} ms={http.lock.waited_ms}"
}
`
}

// answer is an HTTP response that has been read.
type answer struct {
	status int
	header http.Header
	body   string
}

// fetch sends a request on a new connection. Each header has the form "Name: value".
func fetch(t *testing.T, method, target, body string, headers ...string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}

	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: clustertest.Timeout}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer{response.StatusCode, response.Header, string(text)}
}

func (a answer) want(t *testing.T, status int, text string) {
	t.Helper()
	if a.status != status || !strings.Contains(a.body, text) {
		t.Errorf("got the status %d and %q, want %d and %q", a.status, a.body, status, text)
	}
}

// addAnswer adds the status of an answer, and the headers that callers read.
func (f features) addAnswer(request string, a answer) {
	f.add("%s | status %d", request, a.status)
	for _, name := range []string{"Content-Type", "Fencing-Token", "Fencing-Mode"} {
		if value := a.header.Get(name); value != "" {
			f.add("%s | %s: %s", request, name, varying.ReplaceAllString(value, "…"))
		}
	}
	if a.header.Get("Retry-After") != "" {
		f.add("%s | Retry-After", request)
	}
}

// httpLocks records the answers of lock_api and of the directive lock.
func (p *prober) httpLocks() {
	site := ports.Free(p.t)
	config := singleNode("")
	config.Configure = func(_ *clustertest.Node, base string) string { return base + lockSite(site) }
	cluster := clustertest.New(p.t, config) // Start would take the client of the directive for a leak.
	startAll(cluster)
	node := cluster.Nodes[0]
	nodetest.Dial(p.t, site).HangUp() // The site may start after the lock listener.

	p.lockAPI(site)
	p.directive(site, "free", "/exclusive", "/shared", "/limited", "/user?name=a%2Fb+c@d", "/user", "/hashed?name=a")
	rival := nodetest.Dial(p.t, node.Addr)
	for _, key := range []string{"page", "pool", "queued", "queued#queue", "upload"} {
		rival.Send("A 600 0 " + key)
		rival.ReceiveGrant(key)
	}
	rival.Send("A 600 0 queued") // A release counts either the waiters, or the holders of queued#queue.
	rival.Expect("P", "P")
	p.directive(site, "held", "/exclusive", "/limited", "/queued", "/upload")
	p.metrics(node)
}

// fixedField matches the fields of lock_api's answers whose values are the same in every run.
var fixedField = regexp.MustCompile(`"(code|key|key_bytes|lease|holders|waiters|name|note)": ?("[^"]*"|[0-9.]+)`)

// canonicalJSON gives a JSON string or number one spelling, because Go's releases differ in which
// characters they escape.
func canonicalJSON(t *testing.T, literal string) string {
	t.Helper()
	var value any
	if err := json.Unmarshal([]byte(literal), &value); err != nil {
		t.Fatalf("decoding %s: %v", literal, err)
	}
	if text, isString := value.(string); isString {
		return strconv.QuoteToASCII(text)
	}
	return literal
}

// lockAPI sends every method and parameter, and provokes most errors. TOKEN stands for the latest token.
func (p *prober) lockAPI(site string) {
	token := ""
	for _, line := range []string{
		"GET k", "POST k?lease=10m&name=job@host", "GET ?key=k", "POST k", "POST k?wait=1ms", "PATCH k?token=TOKEN&lease=900",
		"PATCH k?token=1&lease=1m", "DELETE k?token=1", "DELETE k?token=TOKEN", "DELETE ?key=k&token=TOKEN",
		"POST two?limit=2", "POST many?shared=true&wait=forever", "POST %FF", "POST jobs/*",
		`POST json;Content-Type: application/json;{"lease":60}`, "POST form;Content-Type: application/x-www-form-urlencoded;lease=60",
		"POST once?lease=10m;Idempotency-Key: compat", "POST once?lease=600;Idempotency-Key: compat",
		"POST known;Authorization: Bearer " + accessToken, "POST k;Authorization: Bearer not-known-not-known-not-known",
		"POST k?lease=x", "POST k?wait=x", "POST k?limit=x", "POST k?nonsense=1", "POST a%0Ab", "PUT k",
		"POST k;Content-Type: image/png;x", "POST k;Origin: http://example.com",
		"POST ?any=db/%7B1..2%7D&take=2", "POST ?any=db/1&any=db/2", "POST ?any=db/1&take=2",
		"POST noted?lease=10m&name=ana@host&note=demo", "GET noted", "POST noted", "POST k?note=a%0Ab",
		"POST nightly?monitor=25h", "POST k?monitor=x", "POST %FE?monitor=25h",
	} {
		request, rest, _ := strings.Cut(strings.Replace(line, "TOKEN", token, 1), ";")
		method, path, _ := strings.Cut(request, " ")
		header, body, _ := strings.Cut(rest, ";")
		got := fetch(p.t, method, site+"/locks/"+path, body, cmp.Or(header, "Accept: */*"))
		token = cmp.Or(got.header.Get("Fencing-Token"), token)

		p.found.addAnswer("lock_api "+line, got)
		for _, field := range fixedField.FindAllStringSubmatch(got.body, -1) {
			p.found.add("lock_api %s | %s %s", line, field[1], canonicalJSON(p.t, field[2]))
		}
		if got.body != "" {
			p.found.addJSON(p.t, fmt.Sprintf("lock_api %s %d", method, got.status), got.body)
		}
	}
	p.found.addAnswer("lock_api GET of the OpenAPI file", fetch(p.t, http.MethodGet, site+"/locks/", ""))
}

// measured matches the tokens and times in an answer of lockSite.
var measured = regexp.MustCompile(`=[0-9]\S*`)

// directive records what the caller and the next handler get. The keys are part of that, because
// proxies of two releases exclude each other only if they derive the same key from a request.
func (p *prober) directive(site, state string, paths ...string) {
	for _, path := range paths {
		request := fmt.Sprintf("directive %s, key %s", path, state)
		got := fetch(p.t, http.MethodPost, site+path, "a body", "Fencing-Token: from-the-caller")
		p.found.addAnswer(request, got)
		if got.status == http.StatusOK {
			p.found.add("%s | %s", request, measured.ReplaceAllString(got.body, "=…"))
		}
	}
}
