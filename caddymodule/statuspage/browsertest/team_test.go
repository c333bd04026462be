package browsertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// teams is a running node of "caddylock init", with the teams billing and search.
type teams struct {
	t              *testing.T
	home           *caddytest.Home
	dir, caddyfile string
}

func startTeams(t *testing.T) teams {
	home, addr := caddytest.NewHome(t), ports.FreeWithOffset(t, adminapi.PageOffset)
	dir := home.Path("c")
	c := teams{t, home, dir, filepath.Join(dir, "nodes", strings.ReplaceAll(addr, ":", "_"), "Caddyfile")}
	c.run(home.Command("lock", "init", addr, "--team", "billing", "--team", "search", "--dir", dir))
	home.Launch(c.caddyfile)
	poll.UntilNil(t, func() error { return c.as("billing", "ls").Run() })
	return c
}

func (c teams) run(cmd *exec.Cmd) {
	c.t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}

func (c teams) envFile(team string) string { return filepath.Join(c.dir, "teams", team, "client.env") }

func (c teams) as(team, command string, args ...string) *exec.Cmd {
	return c.home.Command(append([]string{"lock", command, "--envfile", c.envFile(team)}, args...)...)
}

func (c teams) variable(team, name string) string {
	text, err := os.ReadFile(c.envFile(team))
	if err != nil {
		c.t.Fatal(err)
	}
	return regexp.MustCompile(name + "=(.*)").FindStringSubmatch(string(text))[1]
}

// logIn opens a page, accepts its certificate, and answers the browser's login box with each password in
// turn. It cancels further boxes, and counts them all.
func (p *tab) logIn(url, name string, passwords ...string) (boxes *atomic.Int32) {
	p.t.Helper()
	boxes = new(atomic.Int32)
	requests, challenges := chromedp.Events(p.ctx, fetch.RequestPaused), chromedp.Events(p.ctx, fetch.AuthRequired)
	go func() {
		for e, err := range requests {
			if err != nil {
				return
			}
			_, _ = chromedp.Call(p.ctx, fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: e.RequestID})
		}
	}()
	go func() {
		for e, err := range challenges {
			if err != nil {
				return
			}
			answer := &fetch.AuthChallengeResponse{Response: "CancelAuth"}
			if n := int(boxes.Add(1)); n <= len(passwords) {
				answer = &fetch.AuthChallengeResponse{Response: "ProvideCredentials", Username: name, Password: passwords[n-1]}
			}
			_, _ = chromedp.Call(p.ctx, fetch.ContinueWithAuth, fetch.ContinueWithAuthParams{RequestID: e.RequestID, AuthChallengeResponse: answer})
		}
	}()

	if _, err := chromedp.Call(p.ctx, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true}); err != nil {
		p.t.Fatal(err)
	}
	if _, err := chromedp.Call(p.ctx, fetch.Enable, fetch.EnableParams{HandleAuthRequests: new(true)}); err != nil {
		p.t.Fatal(err)
	}
	p.do(chromedp.Navigate(url))
	return boxes
}

func TestTeamLogsInAndFindsItsReservation(t *testing.T) {
	c := startTeams(t)
	end := time.Now().UTC().Add(23 * time.Hour).Truncate(time.Minute)
	c.run(c.as("billing", "acquire", "billing/staging", "--until", end.Format(time.RFC3339), "--note", "<b>customer demo</b>"))
	c.run(c.as("billing", "run", "billing/staging-db", "--note", "migration", "--", "true"))
	c.run(c.as("search", "acquire", "search/staging", "--lease", "1h"))

	p := open(t, startBrowser(t), "about:blank", desktop)
	if _, err := chromedp.Call(p.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Tokyo"}); err != nil {
		t.Fatal(err)
	}
	token := c.variable("billing", "LOCK_ACCESS_TOKEN")
	boxes := p.logIn(c.variable("billing", "LOCK_STATUS_URL"), "billing", "mistyped", token, token)
	p.await("#operator", "Signed in as billing · can see billing/* · can force-release nothing")
	p.await("#held tbody", "<b>customer demo</b>", end.Add(9*time.Hour).Format("15:04")+", unless renewed")
	p.inspectOnEveryScreen("team-overview")

	p.do(chromedp.SendKeys(chromedp.CSS("input[name=contains]"), "staging"))
	p.await("#keys .past", "billing/staging-db")
	p.awaitKeys("billing/staging")
	p.await("#keys .moment", "1 key ")
	p.inspectOnEveryScreen("team-search")

	p.show("jobs")
	p.await("#jobs .empty", "--monitor 26h")
	p.inspectOnEveryScreen("team-jobs")
	p.wantCleanConsole()
	if got := boxes.Load(); got != 2 {
		t.Errorf("the browser asked for %d logins, want 2", got)
	}

	p.run(`fetch("locks/billing/x", {method: "POST"}).then((response) => { window.acquired = response.status; })`)
	p.awaitTrue("window.acquired === 401")

	p.do(chromedp.Reload()) // The browser has forgotten the rejected login.
	p.await("#operator", "Signed in as billing")
	c.run(c.home.Command("lock", "replace-token", "billing", "--dir", c.dir))
	c.run(c.home.Command("reload", "--config", c.caddyfile))
	poll.Until(t, "the browser asks for another login", func() bool { return boxes.Load() > 3 })
}
