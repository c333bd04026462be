package httplock

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/executable"
	"github.com/caddylock/caddylock/test/platform"
)

var exampleSite = regexp.MustCompile(`(https://)?locks\.example\.com`)

// apiExample returns the manual's example in a language, with the lab as its server.
func (l *lab) apiExample(language string) string {
	l.t.Helper()
	if language == "php" {
		program, err := os.ReadFile("../../docs/examples/invoices.php")
		l.must(err)
		return exampleSite.ReplaceAllString(string(program), "http://"+l.addr)
	}
	page, err := os.ReadFile("../../docs/use/http-api.md")
	l.must(err)
	for _, block := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if block[1] == language {
			return exampleSite.ReplaceAllString(block[2], "http://"+l.addr)
		}
	}
	l.t.Fatalf("the page has no block of %q", language)
	return ""
}

// apiWork stands for the work of an example. It records its token and the state of the key.
const apiWork = `#!/bin/sh
echo "$1" >token
curl -fsS "$KEY_URL" >state
exit "$WORK_STATUS"
`

// apiInvoices has the functions that the example in PHP calls.
const apiInvoices = `<?php
function unsentInvoices() { return [1, 2]; }
function sendInvoice($invoice, $token) {
    passthru("./deploy.sh $token", $status);
    if ($status) throw new Exception('the work failed');
}
`

func TestAPIExamplesHoldTheLockForTheirWork(t *testing.T) {
	platform.SkipOnWindows(t, "runs shell scripts")
	for _, c := range []struct {
		language, key string
		command       []string
		needs         []string
	}{
		{"sh", "billing/prod", []string{"sh"}, []string{"jq", "timeout"}},
		{"php", "invoices/send", []string{"php", "-d", "auto_prepend_file=invoices.php"}, nil},
		{"bash", "billing/prod", []string{"bash", "-e"}, []string{"jq", "timeout", "openssl"}},
	} {
		t.Run(c.language, func(t *testing.T) {
			for _, program := range append(c.needs, "curl", c.command[0]) {
				if _, err := exec.LookPath(program); err != nil {
					t.Skipf("the example was not run, because %s is not installed", program)
				}
			}
			l, dir := newLab(t, ""), t.TempDir()
			script := l.apiExample(c.language)
			l.must(executable.Write(filepath.Join(dir, "deploy.sh"), apiWork))
			l.must(os.WriteFile(filepath.Join(dir, "invoices.php"), []byte(apiInvoices), 0o600))
			l.must(os.WriteFile(filepath.Join(dir, "example"), []byte(script), 0o600))
			run := func(workStatus string, wantWork, wantSuccess bool) string {
				t.Helper()
				cmd := exec.CommandContext(t.Context(), c.command[0], append(c.command[1:], "example")...)
				cmd.Dir = dir
				cmd.Env = append(os.Environ(), "no_proxy=*", "KEY_URL=http://"+l.addr+"/locks/"+c.key, "WORK_STATUS="+workStatus,
					"LOCK_ACCESS_TOKEN=an-access-token-of-the-job")
				output, err := cmd.CombinedOutput()
				token, _ := os.ReadFile(filepath.Join(dir, "token"))
				state, _ := os.ReadFile(filepath.Join(dir, "state"))
				_ = os.Remove(filepath.Join(dir, "token"))
				held := strings.Contains(string(state), `"token":"`+strings.TrimSpace(string(token))+`"`)
				if (err == nil) != wantSuccess || (token != nil) != wantWork || held != wantWork {
					t.Errorf("got %v, the token %q and the state %s; want work: %t, success: %t\n%s", err, token, state, wantWork, wantSuccess, output)
				}
				if wantWork && l.callAPI(http.MethodGet, "/locks/"+c.key).Holders != 0 {
					t.Error("the example did not release its lock")
				}
				return string(output)
			}
			l.must(l.loadSite(l.apiExample("")))
			run("0", true, true)
			run("3", true, false)

			// The key is taken. Only the wait is shortened.
			_, release := l.holdByAPI("/locks/" + c.key)
			defer release()
			script = regexp.MustCompile(`(wait\W+)\d+m`).ReplaceAllString(script, "${1}1ms")
			l.must(os.WriteFile(filepath.Join(dir, "example"), []byte(script), 0o600))
			if output := run("0", false, false); !strings.Contains(output, "held by") {
				t.Errorf("got %q, want the holder", output)
			}
		})
	}
}

// The step http of .ci/release sets SCHEMATHESIS to the program.
func TestAPIConformsToItsOpenAPIFile(t *testing.T) {
	program := os.Getenv("SCHEMATHESIS")
	if program == "" {
		t.Skip("SCHEMATHESIS is not set; run .ci/release http")
	}
	l := newLab(t, apiDirectives)
	defer func() { l.must(caddy.Stop()) }() // The generated locks stay held.
	config, err := filepath.Abs("testdata/schemathesis.toml")
	l.must(err)
	cmd := exec.CommandContext(t.Context(), program, "--config-file", config, "run", "http://"+l.addr+"/locks/")
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "no_proxy=*")
	output, err := cmd.CombinedOutput()
	if t.Logf("%s", output); err != nil {
		t.Error(err)
	}
}
