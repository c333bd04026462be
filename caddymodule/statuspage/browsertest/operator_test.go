package browsertest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/clustertest"
)

// operatorRules defines one unrestricted and one restricted operator.
const operatorRules = `
access {
	allow acquire jobs/* team-a/* team-b/*
	quota anonymous {
		max_keys 5
	}
	operator ops {
		user ops
		allow force_release *
	}
	operator anna {
		user anna
		allow look team-a/*
		allow force_release team-a/jobs/*
	}
}`

func TestPageRespectsOperatorRights(t *testing.T) {
	cluster := startPagesOf(t, clustertest.Config{Size: 1, Options: operatorRules})
	browser := startBrowser(t)
	all := cluster.urls[cluster.Nodes[0]]
	some := strings.Replace(all, "ops:", "anna:", 1)
	c := newClient(t, cluster)
	hold(t, c, "team-a/jobs/nightly", "team-a/ledger", "team-b/שלום/42", "team-b/x", "team-b/y")
	for _, key := range []string{"payroll/\u202e24", "שלום עולם/17 (3)", strings.Repeat("long/", 60)} {
		if _, err := c.Acquire(t.Context(), key); !errors.Is(err, client.ErrRefused) {
			t.Errorf("%q is granted: %v", key, err)
		}
	}

	t.Run("unrestricted operator sees denials and limits", func(t *testing.T) {
		for name, s := range map[string]screen{"all": desktop, "all-dark": {1400, 900, "dark"}, "all-phone": phone} {
			p := open(t, browser, all, s)
			p.show("cluster")
			p.await("#denials tbody", "payroll/U+202E24", "not allowed")
			p.await("#near tbody", "anonymous clients", "5 of 5 keys", "quota")
			p.inspect("operator-" + name)
			p.wantCleanConsole()
		}
	})
	t.Run("right-to-left text does not reorder a key", func(t *testing.T) {
		p := open(t, browser, all, desktop)
		p.show("keys")
		p.await("#keys tbody", "team-b/x")
		// Compare the horizontal positions of the key's three parts.
		const places = `(() => {
			const link = document.querySelector(%q), range = document.createRange();
			const at = (node, from) => { range.setStart(node, from); range.setEnd(node, from + 1); return range.getBoundingClientRect().left; };
			const name = link.querySelector("bdi").getBoundingClientRect().left;
			return at(link.firstChild, 0) < name && name < at(link.lastChild, 1);
		})()`
		if ordered, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](fmt.Sprintf(places, linkTo("team-b/שלום/42")))); err != nil || !ordered {
			t.Errorf("team-b/NAME/42 is written in another order (%v)", err)
		}
	})
	t.Run("restricted operator sees only allowed keys and buttons", func(t *testing.T) {
		for name, s := range map[string]screen{"some": desktop, "some-phone": phone} {
			p := open(t, browser, some, s)
			p.await("#operator", "Signed in as anna · can see team-a/* · can force-release team-a/jobs/*")
			p.show("keys")
			p.await("#keys tbody", "team-a/ledger", "team-a/jobs/nightly")
			for _, view := range []string{"overview", "jobs", "history", "cluster", "keys"} {
				p.show(view)
				if text := p.text("body"); strings.Contains(text, "team-b") || strings.Contains(text, "Recent denials") || strings.Contains(text, "Near a limit") {
					t.Errorf("the page shows restricted data:\n%s", text)
				}
			}
			p.inspect("operator-" + name)
			p.click(linkTo("team-a/ledger"))
			p.await("#key", "Held by")
			p.do(chromedp.WaitNotVisible(chromedp.CSS("button[name=release]")))
			p.click("button[name=close]")
			p.click(linkTo("team-a/jobs/nightly"))
			p.await("#key-name", "team-a/jobs/nightly")
			p.do(chromedp.WaitVisible(chromedp.CSS("button[name=release]")))
			p.wantCleanConsole()
		}
	})
	t.Run("hidden key is not revealed", func(t *testing.T) {
		p := open(t, browser, some+"#key=team-b%2Fx", desktop)
		p.await("#key", "Access denied", "operator 'anna' may not look at the key")
		if text := p.text("#key"); strings.Contains(text, "Held by") || strings.Contains(text, "free") {
			t.Errorf("the page reveals the key's state:\n%s", text)
		}
		p.inspect("operator-refused")
	})
}
