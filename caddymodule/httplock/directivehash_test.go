package httplock

import (
	"bufio"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/testca"
)

// digestOf returns what a key has in place of a secret.
func digestOf(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret)))[:32] }

const secretValue = "s3cr3t"

// wantKey checks the key of a request that has secretValue in many places. The site must answer with the key.
func (l *lab) wantKey(want string) {
	l.t.Helper()
	headers := []string{"Cookie", "id=" + secretValue, "X-Tenant", "acme", "Idempotency-Key", "42"}
	for _, name := range []string{"Authorization", "Proxy-Authorization", "X-Api-Key", "Api-Key", "X-Auth-Key", "X-Session-Id"} {
		headers = append(headers, name, secretValue)
	}
	if got, _, _ := strings.Cut(l.get("/acme?session_id="+secretValue, headers...).want(200).body, " "); got != want {
		l.t.Errorf("got the key %s, want %s", got, want)
	}
}

func (l *lab) tryKey(template string) error {
	return l.tryLoad("vars sessionID {query.session_id};lock " + template + ";respond {http.lock.key}")
}

func TestKeyHasADigestOfFiveHeadersAndOfWhatHashNames(t *testing.T) {
	l, digest := newLab(t, ""), digestOf(secretValue)
	for template, want := range map[string]string{
		"k/{header.Authorization}":       "k/" + digest,
		"k/{header.Proxy-Authorization}": "k/" + digest,
		"k/{header.Cookie}":              "k/" + digestOf("id="+secretValue),
		"k/{header.x-api-key}":           "k/" + digest,
		"k/{header.API-KEY} {;hash;}":    "k/" + digest,

		"k/{header.X-Tenant}":                             "k/acme",
		"k/{header.Idempotency-Key}":                      "k/42",
		"k/{header.X-Tenant}/{header.X-Api-Key}":          "k/acme/" + digest,
		"k/{header.X-Tenant}/{header.X-Api-Key} {;hash;}": "k/" + digestOf("acme") + "/" + digest,

		"k/{query.session_id} {;hash;}":                                           "k/" + digest,
		"k/{query.session_id} {;hash off;}":                                       "k/" + secretValue,
		"k/{query.session_id}/{header.Authorization} {;hash off;}":                "k/" + secretValue + "/" + digest,
		"k/{path.0}/{query.session_id}/{header.Api-Key} {;hash {path.0};}":        "k/" + digestOf("acme") + "/" + secretValue + "/" + digest,
		"k/{path.0}/{header.X-Session-Id} {;hash {header.x-session-id};}":         "k/acme/" + digest,
		"k/{method}/{path.0}/{vars.sessionID} {;hash {vars.sessionID} {path.0};}": "k/GET/" + digestOf("acme") + "/" + digest,
	} {
		t.Log(template)
		l.must(l.tryKey(template))
		l.wantKey(want)
	}
	if log := l.log(); strings.Contains(log, secretValue) || strings.Contains(log, "option-unusual") {
		t.Error("the log has the secret, or a warning")
	}

	l.must(l.tryKey("k/{header.Authorization} {;hash off;}"))
	l.wantKey("k/" + digest)
	if !strings.Contains(l.log(), "hash off changes nothing") {
		t.Error("the log does not say that the header stays hashed")
	}
}

func TestNameOfACredentialIsRefusedWithTheLineThatKeepsTheKeyOfRelease017(t *testing.T) {
	l, digest := newLab(t, ""), digestOf(secretValue)
	advice := regexp.MustCompile(`add the line '(.*?)'.*'hash off' instead if`)
	for template, want := range map[string]string{
		"k/{query.session_id}":                       "k/" + digest,
		"k/{header.X-Session-Id}":                    "k/" + digest,
		"k/{header.X-Auth-Key}/{header.Api-Key}":     "k/" + digest + "/" + digest,
		"k/{vars.sessionID}":                         "k/" + digest,
		"t/{path.0}/{query.session_id}":              "t/acme/" + digest,
		"t/{cookie.id}/{path.0}/{header.X-Auth-Key}": "t/" + digest + "/acme/" + digest,
	} {
		err := l.tryKey(template)
		line := advice.FindStringSubmatch(fmt.Sprint(err))
		if line == nil {
			t.Fatalf("%s: got %v, want a refusal with both choices", template, err)
		}
		l.must(l.tryKey(template + " {;" + line[1] + ";}"))
		l.wantKey(want)
	}
}

func TestHashInJSON(t *testing.T) {
	const key = `"key":"t/{http.request.uri.path.0}/{http.request.uri.query.session_id}",`
	l := newLab(t, "")

	err := l.loadFields(key + `"hash":false`) // Release 0.17 hashed the session all the same.
	advice := regexp.MustCompile(`in JSON, these are (.*) and (.*)`).FindStringSubmatch(fmt.Sprint(err))
	if advice == nil {
		t.Fatalf("got %v, want a refusal with both choices", err)
	}
	for fields, want := range map[string]string{
		advice[1]:     "t/acme/" + digestOf(secretValue),
		advice[2]:     "t/acme/" + secretValue,
		`"hash":true`: "t/" + digestOf("acme") + "/" + digestOf(secretValue),
	} {
		l.must(l.loadFields(key + fields))
		l.wantKey(want)
	}

	for _, fields := range []string{`"hash":true,"hash_off":true`, `"hash":true,` + advice[1], `"hash_off":true,` + advice[1]} {
		if err := l.loadFields(key + fields); err == nil || !strings.Contains(err.Error(), "write only one") {
			t.Errorf("%s: got %v, want a refusal", fields, err)
		}
	}
}

func TestBadHashIsRejectedWithAdvice(t *testing.T) {
	l := newLab(t, "")
	for template, want := range map[string]string{
		"k {;hash off;}":                              "remove hash",
		"k/{path.0} {;hash on;}":                      "no placeholder 'on'",
		"k/{path.0} {;hash {path.1};}":                "such as 'hash {http.request.uri.path.0}'",
		"k/{path.0} {;hash http.request.uri.path.0;}": "such as 'hash {http.request.uri.path.0}'",
		"k/{path.0} {;hash off {path.0};}":            "no placeholder 'off'",
		"k/{query.id} {;hash {query.ID};}":            "has no placeholder",
		"k/{path.0} {;hash;hash off;}":                "write it once",
	} {
		if err := l.tryKey(template); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", template, err, want)
		}
	}
}

// printedIn returns the first group of the pattern in a page of the manual.
func (l *lab) printedIn(page, pattern string) string {
	l.t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	l.must(err)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		l.t.Fatalf("%s has nothing like %s", page, pattern)
	}
	return string(found[1])
}

func TestExampleChangesAKeyWithoutAnOverlap(t *testing.T) {
	const path, oldLock, newLock = "/?session_id=7", "lock chat/{query.session_id} {;hash;}", "lock chat/{query.session_id} {;hash off;}"
	l := newLab(t, oldLock)
	_, finishOld := l.hold(path)

	l.load(l.printedIn("reference/directive.md", "(?s)### Changing a key.*?```(.*?)```"))
	both := l.get(path)
	l.awaitKey("chat/"+digestOf("7"), 1, 1)
	finishOld()
	running := l.next("/")

	l.load(newLock)
	last := l.get(path)
	l.awaitKey("chat/7", 1, 1)
	running.finish()
	l.next("/").finish()
	wantAll([]*call{both, last}, 200)
}

// workerLoop follows the manual's worker. It holds the lock of each ID on its input until the next line.
const workerLoop = `
import sys
for line in sys.stdin:
    with lock_chat(line.removesuffix("\n")) as lock:
        print(lock.key, flush=True)
        sys.stdin.readline()
`

func TestExampleGivesTheProxyAndAPythonWorkerOneKey(t *testing.T) {
	effort.SkipIfQuick(t)
	if exec.Command("python3", "-c", "import sys; sys.exit(sys.version_info < (3, 10))").Run() != nil {
		t.Skip("the client needs Python 3.10")
	}
	l, dir := newLab(t, ""), t.TempDir()
	ca, addr := testca.New(), ports.Free(t)
	roots, certFile, keyFile := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	l.must(testca.WriteRoots(roots, ca))
	l.must(ca.IssueFiles("127.0.0.1", certFile, keyFile))
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	l.must(err)
	l.serveRemote(addr, &tls.Config{Certificates: []tls.Certificate{certificate}}, replication.DefaultOptions())
	t.Setenv("LOCK_ADDR", addr)
	t.Setenv("LOCK_TLS_CA", roots)
	t.Setenv("LOCK_ACCESS_TOKEN", labToken)
	l.loadExample(7)

	worker := exec.CommandContext(t.Context(), "python3", "-B", "-Xutf8", "-c", l.printedIn("use/http-limits.md", "(?s)```python\n(.*?)```")+workerLoop)
	worker.Env = append(worker.Environ(), "PYTHONPATH=../../client/python/src")
	worker.Stderr = t.Output()
	input, err := worker.StdinPipe()
	l.must(err)
	output, err := worker.StdoutPipe()
	l.must(err)
	l.must(worker.Start())
	keys := bufio.NewScanner(output)

	for _, id := range []string{
		"auth0|42", "google-oauth2|103547991597142817347", "samlp|acme|ann+ai@example.com", "00u1a2b3c4D5e6F7g8h9",
		"us-east-1:6f9619ff-8b86-d011-b42d-00c04fc964ff", "AAAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bbtaQ", "Zm9v/YmFy+w==",
		"ann_example.com#EXT#@acme.onmicrosoft.com", `ACME\o'brien`, "CN=Ann Lee,OU=Staff,DC=example", "https://id.example.com/u?n=1&m=50%",
		"josé", "jose\u0301", "Дмитрий", "山田太郎", "محمد\u200f", "हिन्दी", "ผู้ใช้", "👩\u200d💻", strings.Repeat("x", 2000),
		"a\x00b", strings.Repeat("👩", 200),
	} {
		_, err = fmt.Fprintln(input, id)
		l.must(err)
		if !keys.Scan() {
			t.Fatalf("the worker has ended at %q: %v", id, worker.Wait())
		}
		request := l.get("/?chat_id=" + url.QueryEscape(id))
		l.awaitKey(keys.Text(), 1, 1)
		lock, queue, _ := l.node().Lock(keys.Text())
		notes := lock.Holder.Note + " " + queue[0].Owner.Note
		if want := "'auth0|42' auth0|42"; id == "auth0|42" && notes != want {
			t.Errorf("the worker and the proxy have the notes %q, want %q", notes, want)
		}

		_, err = fmt.Fprintln(input)
		l.must(err)
		l.next("/").finish()
		request.want(200)
	}
	l.must(input.Close())
	l.must(worker.Wait())
}
