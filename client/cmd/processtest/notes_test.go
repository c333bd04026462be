//go:build unix

package processtest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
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
