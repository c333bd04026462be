package browsertest

import (
	"context"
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
)

var screenshots = flag.String("screenshots", "", "a `folder` for pictures of the page")

// startBrowser returns the context of a browser that ends with the test.
func startBrowser(t *testing.T) context.Context {
	t.Helper()
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]),
		chromedp.ExecPath(findChromium(t)), chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(clustertest.Patience), chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // it does not start as root else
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

// screen is what a page is looked at on.
type screen struct {
	width, height int64
	scheme        string // light or dark
}

var (
	desktop = screen{1400, 900, "light"}
	laptop  = screen{1100, 700, "light"}
	phone   = screen{390, 844, "dark"}
)

// tab is a tab of the browser.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu sync.Mutex
	// complaints are what the browser has said on its console, such as violations of
	// the page's policy.
	complaints []string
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
			p.complaints = append(p.complaints, m.Text)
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
	ctx, cancel := context.WithTimeout(p.ctx, clustertest.Patience)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		p.t.Fatalf("%v; the page says:\n%s", err, p.text("body"))
	}
}

// click clicks an element that can be seen, in one step: rows move when something new has
// come, and the pointer would hit another one.
func (p *tab) click(selector string) {
	p.t.Helper()
	p.do(chromedp.WaitVisible(chromedp.CSS(selector)))
	p.run(fmt.Sprintf("document.querySelector(%q).click()", selector))
}

// run runs a script.
func (p *tab) run(script string) {
	p.t.Helper()
	if _, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](script+"; true")); err != nil {
		p.t.Fatalf("running %s: %v", script, err)
	}
}

// text returns what can be read in an element; nothing if there is none.
func (p *tab) text(selector string) string {
	text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string](fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector)))
	return text
}

// await waits until an element says all of these.
func (p *tab) await(selector string, texts ...string) {
	p.t.Helper()
	clustertest.Eventually(p.t, func() error {
		is := p.text(selector)
		for _, text := range texts {
			if !strings.Contains(is, text) {
				return fmt.Errorf("%s says %q, want %q", selector, is, text)
			}
		}
		return nil
	})
}

// hide has the page believe that somebody looks at another tab, or at this one again.
func (p *tab) hide(is bool) {
	p.t.Helper()
	script := fmt.Sprintf("Object.defineProperty(document, 'hidden', {value: %t, configurable: true}); document.dispatchEvent(new Event('visibilitychange'))", is)
	if _, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](script)); err != nil {
		p.t.Fatal(err)
	}
}

// wantNoComplaint fails if the browser has found something wrong with the page.
func (p *tab) wantNoComplaint() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.complaints) > 0 {
		p.t.Errorf("the browser complains: %q", p.complaints)
	}
}

// shoot leaves a picture, if that is wished for.
func (p *tab) shoot(name string) {
	p.t.Helper()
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
