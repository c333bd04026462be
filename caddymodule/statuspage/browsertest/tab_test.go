package browsertest

import (
	"context"
	_ "embed"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
)

var screenshots = flag.String("screenshots", "", "a `folder` for screenshots")

// startBrowser returns the context of a browser that ends with the test.
func startBrowser(t *testing.T) context.Context {
	t.Helper()
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]),
		chromedp.ExecPath(findChromium(t)), chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(clustertest.Timeout), chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true),
		chromedp.Flag("explicitly-allowed-ports", "10080")) // Chromium blocks this port, and package ports hands it out.
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium's sandbox does not run as root.
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("starting chromium: %v", err)
	}
	return ctx
}

func findChromium(t *testing.T) string {
	t.Helper()
	for _, name := range []string{os.Getenv("CHROMIUM"), "chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("there is no chromium on the PATH; install it, or name one in CHROMIUM")
	return ""
}

// screen is an emulated display.
type screen struct {
	width, height int64
	scheme        string // light or dark
}

var (
	desktop = screen{1400, 900, "light"}
	laptop  = screen{1100, 700, "light"}
	tablet  = screen{820, 1100, "light"}
	phone   = screen{390, 844, "dark"}
	// smallPhone is the narrowest screen that the page supports.
	smallPhone = screen{320, 568, "light"}
)

// tab is a tab of the browser.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu sync.Mutex
	// consoleMessages collects the console output, such as policy violations.
	consoleMessages []string
}

func open(t *testing.T, browser context.Context, url string, s screen) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser)
	t.Cleanup(cancel)
	p := &tab{t: t, ctx: ctx}
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			p.mu.Lock()
			p.consoleMessages = append(p.consoleMessages, m.Text)
			p.mu.Unlock()
		}
	}()
	scheme := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: s.scheme}}}
	if _, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, scheme); err != nil {
		t.Fatal(err)
	}
	p.do(chromedp.EmulateViewport(s.width, s.height), chromedp.Navigate(url))
	return p
}

// do runs steps, each of which waits for the elements that it needs.
func (p *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, clustertest.Timeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		p.t.Fatalf("%v; the page says:\n%s", err, p.text("body"))
	}
}

// click clicks a visible element through a script. A simulated pointer could miss, because rows
// move when the page updates.
func (p *tab) click(selector string) {
	p.t.Helper()
	p.do(chromedp.WaitVisible(chromedp.CSS(selector)))
	p.run(fmt.Sprintf("document.querySelector(%q).click()", selector))
}

// show selects a view by its tab.
func (p *tab) show(view string) {
	p.t.Helper()
	link := fmt.Sprintf(`#tabs a[href="#%s"]`, view)
	p.click(link)
	p.do(chromedp.WaitVisible(chromedp.CSS(link + "[aria-current]")))
}

// editResponses runs a script on each later response of a route, which it finds in the variable
// body. Use it for states that a real cluster reaches only slowly.
func (p *tab) editResponses(route, script string) {
	p.t.Helper()
	p.run(fmt.Sprintf(`{
		const parse = Response.prototype.json;
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			if (new URL(this.url).pathname === %q) {
				%s
			}
			return body;
		};
	}`, "/"+route, script))
}

// run runs a script.
func (p *tab) run(script string) {
	p.t.Helper()
	if _, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](script+"; true")); err != nil {
		p.t.Fatalf("running %s: %v", script, err)
	}
}

// text returns an element's visible text, or "" if it does not exist or its view is hidden.
func (p *tab) text(selector string) string {
	const script = `{ const node = document.querySelector(%q); node && !node.closest(".view[hidden]") ? node.innerText : "" }`
	text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string](fmt.Sprintf(script, selector)))
	return strings.ReplaceAll(text, "\u00a0", " ") // A reader sees no difference.
}

// await waits until an element contains all of texts.
func (p *tab) await(selector string, texts ...string) {
	p.t.Helper()
	poll.UntilNil(p.t, func() error {
		got := p.text(selector)
		for _, text := range texts {
			if !strings.Contains(got, text) {
				return fmt.Errorf("%s: got %q, want %q", selector, got, text)
			}
		}
		return nil
	})
}

// isTrue reports whether a script evaluates to true now.
func (p *tab) isTrue(script string) bool {
	p.t.Helper()
	ok, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](script))
	if err != nil {
		p.t.Fatalf("running %s: %v", script, err)
	}
	return ok
}

// awaitTrue waits until a script evaluates to true.
func (p *tab) awaitTrue(script string) {
	p.t.Helper()
	poll.UntilNil(p.t, func() error {
		ok, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](script))
		if err == nil && !ok {
			return fmt.Errorf("%s: got false, want true", script)
		}
		return err
	})
}

// setHidden simulates switching away from the tab, or back to it.
func (p *tab) setHidden(hidden bool) {
	p.t.Helper()
	script := fmt.Sprintf("Object.defineProperty(document, 'hidden', {value: %t, configurable: true}); document.dispatchEvent(new Event('visibilitychange'))", hidden)
	p.run(script)
}

// wantCleanConsole fails the test if the browser has logged anything.
func (p *tab) wantCleanConsole() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.consoleMessages) > 0 {
		p.t.Errorf("got console messages %q, want none", p.consoleMessages)
	}
}

//go:embed testdata/flaws.js
var findFlaws string

// flaws lists the raw values, overflowing elements and broken words on the page.
func (p *tab) flaws() string {
	p.t.Helper()
	flaws, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](findFlaws))
	if err != nil {
		p.t.Fatal(err)
	}
	return flaws
}

// inspectOnEveryScreen inspects the page at each size, and leaves it at the desktop's.
func (p *tab) inspectOnEveryScreen(name string) {
	p.t.Helper()
	for _, s := range []screen{phone, tablet, laptop, desktop} {
		p.do(chromedp.EmulateViewport(s.width, s.height))
		p.inspect(fmt.Sprintf("%s-%d", name, s.width))
	}
}

// inspect fails the test if the page has flaws. It saves a screenshot if -screenshots is set.
func (p *tab) inspect(name string) {
	p.t.Helper()
	if flaws := p.flaws(); flaws != "" {
		p.t.Errorf("%s has flaws:\n%s", name, flaws)
	}
	if *screenshots == "" {
		return
	}
	picture, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(*screenshots, name+".png"), picture, 0o600)
	}
	if err != nil {
		p.t.Error(err)
	}
}
