package plugins

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/caddyserver/cache-handler"
	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	_ "github.com/caddyserver/caddy/v2/modules/caddyhttp/encode/gzip"
	_ "github.com/caddyserver/caddy/v2/modules/filestorage"
	_ "github.com/caddyserver/caddy/v2/modules/logging"

	"github.com/caddylock/caddylock/caddymodule"
	_ "github.com/caddylock/caddylock/caddymodule/httplock"
	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestMain(m *testing.M) {
	environ.Isolate()
	m.Run()
}

// site is a Caddy in front of a back end with a private page for each path.
type site struct {
	*testing.T
	url, accessLog string
	// arrivals has a channel for each request at the back end. Closing it sends the page.
	arrivals chan chan struct{}
}

// startSite loads a Caddyfile in which a semicolon stands for a line break, and PROXY for the reverse_proxy.
func startSite(t *testing.T, directives string) *site {
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, dir)
	}
	s := &site{t, "http://" + ports.Free(t), filepath.Join(dir, "access.log"), make(chan chan struct{}, 10)}
	backEnd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := make(chan struct{})
		s.arrivals <- answer
		select { // Like many back ends, it works on when its connection closes.
		case <-answer:
		case <-t.Context().Done():
		}
		w.Header().Set("Cache-Control", "private")
		_, _ = io.WriteString(w, pageOf(r.URL.Path))
	}))
	t.Cleanup(backEnd.Close)

	config := fmt.Sprintf("{;admin off;persist_config off;storage file_system %s;log {;output discard;};cache;};"+
		"%s {;bind 127.0.0.1;log {;output file %s;};%s;}", dir, s.url, s.accessLog, directives)
	config = strings.NewReplacer(";", "\n", "PROXY", "reverse_proxy "+backEnd.URL).Replace(config)
	json, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(config), nil)
	if err == nil {
		err = caddy.Load(json, true)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = caddy.Stop() })
	return s
}

// pageOf returns a page that is long enough for the directive encode.
func pageOf(path string) string { return path + strings.Repeat(".", 1000) }

// get sends a request. Its result is nil only if the caller gets its own page.
func (s *site) get(ctx context.Context, path string) <-chan error {
	result := make(chan error, 1)
	go func() {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, http.NoBody)
		response, err := client.Do(request)
		if err == nil {
			page, _ := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if string(page) != pageOf(path) {
				err = fmt.Errorf("%s got %s with the page %q", path, response.Status, strings.ReplaceAll(string(page), ".", ""))
			}
		}
		result <- err
	}()
	return result
}

func (s *site) nextArrival() chan struct{} {
	s.Helper()
	poll.Until(s.T, "the back end has a request", func() bool { return len(s.arrivals) > 0 })
	return <-s.arrivals
}

// awaitWaiters also checks that no second request has reached the back end.
func (s *site) awaitWaiters(n int) {
	s.Helper()
	node, err := caddymodule.RunningNode()
	if err != nil {
		s.Fatal(err)
	}
	poll.Until(s.T, fmt.Sprintf("%d requests wait", n), func() bool {
		_, queue, _ := node.Lock("k")
		return len(queue) == n || len(s.arrivals) > 0
	})
	if len(s.arrivals) > 0 {
		s.Fatal("two requests are at the back end, under a limit of 1")
	}
}

// abandon sends a request, and leaves when the back end has it.
func (s *site) abandon(path string) (answer chan struct{}) {
	s.Helper()
	ctx, leave := context.WithCancel(s.Context())
	s.get(ctx, path)
	answer = s.nextArrival()
	leave()
	poll.Until(s.T, "the cache has given up the request", func() bool {
		log, _ := os.ReadFile(s.accessLog)
		return strings.Contains(string(log), `"`+path+`"`)
	})
	return answer
}

func TestEachCallerBehindACacheGetsItsOwnPage(t *testing.T) {
	for name, directives := range map[string]string{
		"no options":                "cache;lock k;PROXY",
		"hold_until_answered":       "cache;lock k {;hold_until_answered;};PROXY",
		"per_upstream":              "cache;lock k {;linger off;};lock pool {;per_upstream;};PROXY {;lb_policy lock;}",
		"other handlers in between": "cache;encode gzip;route {;header {;defer;A b;};lock k;PROXY;}",
		"a named route":             "cache;invoke limited;};&(limited) {;route {;lock k;PROXY;}",
		"only a later lock lingers": "cache;lock k {;linger off;};lock other {;shared;};PROXY",
	} {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, directives)

			// It is a matter of chance which buffer the cache lends to the next caller.
			for round := range 12 {
				left, other := fmt.Sprint("/left/", round), fmt.Sprint("/other/", round)
				late := s.abandon(left)
				results := []<-chan error{s.get(t.Context(), other)}
				s.awaitWaiters(1)
				if round >= 8 {
					results = append(results, s.get(t.Context(), left))
					s.awaitWaiters(2)
				}

				close(late)
				for _, result := range results {
					close(s.nextArrival())
					if err := <-result; err != nil {
						t.Fatal(err)
					}
				}
			}
		})
	}
}
