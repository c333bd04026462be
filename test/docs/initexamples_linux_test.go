package docs

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/ports"
)

// startDefaultTeam starts a cluster of init, whose only team may lock the keys of all examples.
func startDefaultTeam(t *testing.T) *reader {
	t.Helper()
	r := newTrial(t)
	r.setUp("init", ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset))
	r.run(`rm "$DIR/teams/default/ca.pem"`) // The team has only its client.env.
	r.repeat(asTeam("default", "caddylock ping --ready"))
	return r
}

// goProgram surrounds the first example of the Go client.
const goProgram = `package main
import ("context"; "log"; "time"; "` + module + `/client")
func writeReport(_ context.Context, token uint64) error { log.Print("with token ", token); return nil }
func main() {
	ctx := context.Background()
	EXAMPLE
	if err != nil { log.Fatal(err) }
}`

const printedToken = `with token \d{15}`

func TestExamplesRunOnTheClusterOfInit(t *testing.T) {
	t.Parallel()
	r := startDefaultTeam(t)
	r.expect(asTeam("default", r.block("README.md", "caddylock run deploy/prod")), printedToken)

	r.save("main.go", strings.Replace(goProgram, "EXAMPLE", r.block("docs/use/go-client.md", "locks.Close"), 1))
	if output, err := exec.Command("go", "build", "-o", r.home+"/report", r.home+"/main.go").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	r.expect(asTeam("default", "report"), printedToken)

	model := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer model.Close()
	site := "http://" + ports.Free(t)
	local := strings.NewReplacer("llm.example.com {", site+" {\n\tbind 127.0.0.1", "llm:8000", model.URL)
	r.save("Caddyfile", local.Replace(r.block("docs/use/http-limits.md", "servers ")))
	r.setUp("add-team billing")
	r.run(`rm "$DIR/teams/billing/ca.pem"; unset LOCK_ADDR; caddy start --envfile "$DIR/teams/billing/client.env"`)
	must(t, prompt(t.Context(), site))

	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("the curl script was not run, because jq is not installed")
	}
	job := r.block("docs/use/http-api.md", "Idempotency-Key")
	job = strings.Replace(job, "https://locks.example.com", "${LOCK_STATUS_URL##*,}", 1)
	r.install("deploy.sh", "#!/bin/sh\necho with token $1")
	r.expect(asTeam("billing", "CURL_CA_BUNDLE=$DIR/ca/ca.pem\n"+job), printedToken)
}

func TestFirstExampleOfEachLanguageRunsOnTheClusterOfInit(t *testing.T) {
	// This is not parallel, because the other tests would starve Java's first TLS handshake.
	effort.SkipUnlessFull(t, "builds the clients of three languages")
	for language, c := range map[string]struct{ program, file, script string }{
		"python":     {"python3", "report.py", `PYTHONPATH="$CLIENT/src" "$PROGRAM" report.py`},
		"typescript": {"node", "report.mjs", `mkdir node_modules; ln -s "$CLIENT" node_modules/caddylock; "$PROGRAM" report.mjs`},
		"java":       {"java", "Report.java", `"$PROGRAM" -cp "$JAR" Report.java`},
	} {
		t.Run(language, func(t *testing.T) {
			dir, err := filepath.Abs("../../client/" + language)
			must(t, err)
			jar := regexp.MustCompile(`[^\t]*\.jar`).FindString(languages.Check(t, dir, "driver"))
			program, err := exec.LookPath(c.program)
			must(t, err)

			r := startDefaultTeam(t)
			r.env = append(r.env, "CLIENT="+dir, "JAR="+jar, "PROGRAM="+program)
			r.save(c.file, r.block("docs/use/"+language+"-client.md", "reports/daily"))
			r.expect(asTeam("default", c.script), printedToken)
		})
	}
}

func TestPingNeedsNoFlagsOnANodeOfInit(t *testing.T) {
	t.Parallel()
	const isolated = "unshare --net sh -ec 'PATH=$PATH:/usr/sbin; ip link set lo up; "
	r := newTrial(t)
	if r.start(isolated+"'").wait() != nil {
		t.Skip("needs a network namespace for the default port")
	}

	r.run(`caddylock init --dir "$DIR" localhost`)
	r.expect(isolated+`unset LOCK_ADDR
		caddy start --config "$DIR/nodes/localhost/Caddyfile"
		caddylock ping --ready
		caddylock ping --addr localhost || caddylock ping --tls=false || echo exit $?'`, "(?s)7301 active$.*^exit 69$")
}
