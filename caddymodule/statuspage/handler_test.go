package statuspage

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestDirectiveRunsAfterGuards(t *testing.T) {
	t.Parallel()
	json, err := adapt(":80 {\nlock_status {\nforce_release\n}\nrespond /secret 403\nbasic_auth {\nops {env.OPS_PASSWORD_HASH}\n}\n}")
	if err != nil {
		t.Fatal(err)
	}
	page := strings.Index(string(json), `"force_release":true,"handler":"lock_status"`)
	for _, guard := range []string{`"handler":"authentication"`, `"status_code":403`} {
		if at := strings.Index(string(json), guard); at < 0 || page < at {
			t.Errorf("%s does not come before the page in %s", guard, json)
		}
	}
}

func TestDirectiveErrors(t *testing.T) {
	t.Parallel()
	for config, want := range map[string]string{
		"lock_status on":                         "lock_status: unexpected argument 'on'; put options in a block, { … }",
		"lock_status {\nforce\n}":                "lock_status: unknown option 'force'; use force_release, handoff, link or admit",
		"lock_status {\nlink /b/\n}":             "lock_status: link takes a node and a URL",
		"lock_status {\nforce_release always\n}": "lock_status: force_release takes no value, got 'always'",
	} {
		if _, err := adapt(":80 {\n" + config + "\n}"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", config, err, want)
		}
	}
}

// A stopping HTTP server waits for active requests, and an event stream never ends by itself.
func TestOpenPageDoesNotDelayReloadOrStop(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, clustertest.Config{})
	node, addr := cluster.Nodes[2], ports.Free(t)
	configure := func(more string) {
		node.Write(cluster.Config(node, cluster.Addrs()...) + fmt.Sprintf("http://%s {\nlock_status\n%s\n}\n", addr, more))
		node.Reload()
	}
	configure("")
	for _, change := range []string{"once", "twice"} {
		first, second := openStream(t, addr), openStream(t, addr)
		configure("header X-Changed " + change)
		first.wantEnd()
		second.wantEnd()
	}
	after := openStream(t, addr)
	node.Run("stop")
	after.wantEnd()
	node.AwaitExit()
}

// events is an open stream.
type events struct {
	t     *testing.T
	ended chan struct{}
}

// openStream connects again as a browser does. Caddy's reload returns before the old HTTP server has
// surely closed its listener, and that server drops the connections that it still gets.
func openStream(t *testing.T, addr string) events {
	t.Helper()
	var resp *http.Response
	poll.Until(t, "the event stream is open", func() bool {
		var err error
		resp, err = http.Get("http://" + addr + "/events?kinds=notable")
		return err == nil
	})
	e := events{t, make(chan struct{})}
	go func() {
		defer close(e.ended)
		defer func() { _ = resp.Body.Close() }()
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		}
	}()
	return e
}

func (e events) wantEnd() {
	e.t.Helper()
	select {
	case <-e.ended:
	case <-time.After(clustertest.Timeout):
		e.t.Fatal("timed out waiting for the event stream to end")
	}
}
