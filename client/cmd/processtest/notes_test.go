//go:build unix

package processtest

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestProcessPrintsANoteAsItWasWritten(t *testing.T) {
	const (
		prose = "⚠\ufe0f 👩\u200d💻 顧客\u3000デモ می\u200cخواهم محجوز من 9 إلى 17 🏴\U000e0067\U000e0062\U000e007f"
		want  = `"` + prose + ` \"\\ \x1b[31m\u202e\u2069\u2028."`
	)
	o := newOperator(t)
	token, _ := o.want(0, "acquire", "k", "--lease", "1h", "--note", prose+" \"\\ \x1b[31m\u202e\u2069\u2028.")

	o.expectAdmin(0, "ls", want)
	o.expectAdmin(0, "show k", want)
	out, _ := o.want(0, "query", "k", "--who")
	wantParts(t, out, want)
	_, stderr := o.want(cli.ExitTimeout, "acquire", "k", "--try")
	wantParts(t, stderr, want)
	o.want(0, "release", "k", strings.TrimSpace(token))
	o.expectAdmin(0, "history k", want)

	// Outside a note, an unusual space is a mistake to be shown.
	_, stderr = o.want(cli.ExitUsage, "acquire", "k", "--lease\u30001h")
	wantParts(t, stderr, `--lease\u30001h`)
}

func TestProcessKeepsNamesOutsideASCIIApart(t *testing.T) {
	s := newShell(t)
	s.serve()
	for name, want := range map[string]string{
		"Zoë": "Zo-c6a126", "Zoe\u0308": "Zo-c6a126", "Zo\xeb": "Zo-db0525", "夜間": "client-341fea", "⚠\ufe0f deploy — prod": "deploy-prod",
	} {
		out, _ := s.want(0, append([]string{"run", "k", "--name", name, "--"}, s.caddylock("query", "k", "--who").Args...)...)
		wantParts(t, out, "name="+want+"@")
	}
}

func TestProcessHistoryFindsOneCustomerAmongFoldedNotes(t *testing.T) {
	const odd = "--a&b=c+%41 .* \x1b[2J"
	o := newOperator(t)
	caller := nodetest.Dial(t, o.addr)
	serve := func(note string) {
		caller.Send("A+note=" + strings.ReplaceAll(url.PathEscape(note), "+", "%2B") + " 60 0 reports")
		caller.Release(caller.ReceiveGrant("reports"), "reports")
	}
	serve(odd)
	for customer := range 120 {
		serve(fmt.Sprintf("customer-%03d GET /report", customer))
	}
	caller.HangUp()

	o.expectAdmin(0, "history", "with 71 other notes", "--note to find one note")
	for _, args := range []string{"history --note customer-007", "history reports --note mer-007", "history --json --note 007"} {
		if out := o.expectAdmin(0, args, "customer-007 GET /report"); strings.Count(out, "customer-") != 1 {
			t.Errorf("%s: got\n%swant one customer", args, out)
		}
	}
	out, _ := o.want(0, "history", "--address", o.admin, "--note", odd)
	wantParts(t, out, `"--a&b=c+%41 .* \x1b[2J"`)
	_, stderr := o.want(0, "history", "--address", o.admin, "--note", "customer.*\x1b")
	wantParts(t, stderr, `nothing is recorded with "customer.*\x1b" in its note`, "takes no pattern")

	o.expectAdmin(cli.ExitUsage, "history --note=", "--note is empty")
	o.expectAdmin(cli.ExitUsage, "history --note=\xff", "not valid UTF-8")
	o.expectAdmin(cli.ExitUsage, "history --note x --contended", "leave out the key, --since, --until and --note")
}
