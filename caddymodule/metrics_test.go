package caddymodule

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// scrape returns the lock metrics at addr, keyed by name and labels.
func scrape(t *testing.T, addr string) map[string]string {
	t.Helper()
	status, body := request(t, http.MethodGet, "http://"+addr+"/metrics")
	if status != http.StatusOK {
		t.Fatalf("scraping %s: %d %s", addr, status, body)
	}
	found := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^(caddy_lock_.*) (\S+)$`).FindAllStringSubmatch(body, -1) {
		found[m[1]] = m[2]
	}
	return found
}

// Each configuration has its own registry. The admin endpoint serves the newest one, even if that
// configuration failed.
func TestMetricsSurviveReloads(t *testing.T) {
	locks, admin, site := ports.Free(t), ports.Free(t), ports.Free(t)
	config := withAdmin(locks, admin, "") +
		"http://" + site + " {\n\tmetrics /metrics\n}\n"
	run(t, config)
	s := nodetest.Dial(t, locks)
	s.Release(s.Acquire("30", "k"), "k")
	s.Acquire("30", "k")
	want := func(when string) {
		t.Helper()
		for _, addr := range []string{admin, site} {
			got := scrape(t, addr)
			for name, value := range map[string]string{
				"caddy_lock_grants_total":               "2",
				"caddy_lock_releases_total":             "1",
				"caddy_lock_held_keys":                  "1",
				"caddy_lock_connections":                "1",
				`caddy_lock_role{role="active"}`:        "1",
				`caddy_lock_role{role="standby"}`:       "0",
				"caddy_lock_hold_seconds_count":         "1",
				"caddy_lock_acquire_wait_seconds_count": "2",
			} {
				if got[name] != value {
					t.Errorf("%s, %s has %s %q, want %s", when, addr, name, got[name], value)
				}
			}
		}
	}
	want("at first")
	for range 3 {
		mustLoad(t, config)
		want("after a reload")
	}
	failed := strings.Replace(lockApp(`"max_lease": "-1s"`), `"disabled": true`, `"listen": "`+admin+`"`, 1)
	if err := caddy.Load([]byte(failed), true); err == nil {
		t.Fatal("the configuration loaded, want an error")
	}
	want("after a reload that failed")
}

// The process can outlive its node while an HTTP server waits for connections.
func TestMetricsRemainAfterShutdown(t *testing.T) {
	locks, admin := ports.Free(t), ports.Free(t)
	run(t, withAdmin(locks, admin, ""))
	nodetest.Dial(t, locks).Acquire("30", "k")
	if err := currentHost().shutdown(); err != nil {
		t.Fatal(err)
	}
	got := scrape(t, admin)
	if got["caddy_lock_grants_total"] != "1" || got[`caddy_lock_role{role="active"}`] != "0" || got["caddy_lock_connections"] != "0" {
		t.Errorf("after shutdown: got %v, want 1 grant, no active role and no connections", got)
	}
}

func TestMetricsPassLint(t *testing.T) {
	admin := ports.Free(t)
	run(t, withAdmin(ports.Free(t), admin, ""))
	_, body := request(t, http.MethodGet, "http://"+admin+"/metrics")
	problems, err := promlint.New(strings.NewReader(body)).Lint()
	must(t, err)
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "caddy_lock_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

func TestNoMetricsWithoutLockServer(t *testing.T) {
	admin, locks := ports.Free(t), ports.Free(t)
	nothing := "{\nadmin " + admin + "\n}"
	run(t, nothing)
	for range 2 {
		if got := scrape(t, admin); len(got) > 0 {
			t.Errorf("without a lock server: got metrics %v, want none", got)
		}
		mustLoad(t, withAdmin(locks, admin, ""))
		if len(scrape(t, admin)) == 0 {
			t.Error("with a lock server: got no metrics")
		}
		mustLoad(t, nothing)
	}
}

func TestMetricsAndStatusShowIdentityNearLimit(t *testing.T) {
	locks, admin := ports.Free(t), ports.Free(t)
	run(t, withAdmin(locks, admin, "access {\nallow acquire *\nquota anonymous {\nmax_keys 2\n}\n}"))
	s := nodetest.Dial(t, locks)
	s.Acquire("60", "1")
	s.Acquire("60", "2")
	s.Expect("A 60 try 3", "E A too-many-keys 3")
	got := scrape(t, admin)
	for name, value := range map[string]string{
		`caddy_lock_identity_used{identity="",of="keys"}`:           "2",
		`caddy_lock_identity_limit{identity="",of="keys"}`:          "2",
		`caddy_lock_identity_refusals_total{identity="",of="keys"}`: "1",
	} {
		if got[name] != value {
			t.Errorf("%s is %q, want %s", name, got[name], value)
		}
	}
	const near = `"near_limits":[{"identity":"","keys":{"used":2,"limit":2,"bound":"quota","refused":1,"near":true}`
	if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/status"); !strings.Contains(body, near) {
		t.Errorf("the status has no %s: %s", near, body)
	}
}

// Metrics need no authentication, and every operator can read the status.
func TestMetricsAndStatusHideKeysAndClients(t *testing.T) {
	locks, admin := ports.Free(t), ports.Free(t)
	run(t, withAdmin(locks, admin, "access {\nallow acquire concealed/*\n}"))
	holder, waiter := nodetest.Dial(t, locks), nodetest.Dial(t, locks)
	holder.Call("H concealed-client 1")
	holder.Acquire("60", "concealed/held")
	holder.Expect("A 60 try denied/concealed", "E A denied denied/concealed")
	waiter.Send("A 60 60 concealed/held")
	poll.UntilNil(t, func() error {
		if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/contended"); !strings.Contains(body, "concealed/held") {
			return fmt.Errorf("got %s, want a contended key", body)
		}
		return nil
	})
	for _, path := range []string{"/metrics", "/lock/status"} {
		if _, body := request(t, http.MethodGet, "http://"+admin+path); !strings.Contains(body, "held") || strings.Contains(body, "concealed") {
			t.Errorf("%s: got %s, want counts without keys or client IDs", path, body)
		}
	}
}
