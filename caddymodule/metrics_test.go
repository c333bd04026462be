package caddymodule

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/caddylock/caddylock/test/clustertest"
)

// scrape returns the metrics about locks that Prometheus finds at an address, by what is
// before their values.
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

// A configuration has a registry of its own, and the admin endpoint that of the last one
// that was tried.
func TestMetricsGoOnOverReloads(t *testing.T) {
	locks, admin, site := clustertest.FreeAddr(t), clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	config := strings.Replace(plain(locks, ""), "admin off", "admin "+admin, 1) +
		"http://" + site + " {\n\tmetrics /metrics\n}\n"
	run(t, config)
	s := speak(t, locks)
	s.release("k", s.acquire("k", "30"))
	s.acquire("k", "30")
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
		t.Fatal("the configuration does not fail")
	}
	want("after a reload that failed")
}

// The process may linger: an HTTP server waits for its connections.
func TestMetricsOfANodeThatHasEndedStay(t *testing.T) {
	locks, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, strings.Replace(plain(locks, ""), "admin off", "admin "+admin, 1))
	speak(t, locks).acquire("k", "30")
	if err := currentHost().shutdown(); err != nil {
		t.Fatal(err)
	}
	got := scrape(t, admin)
	if got["caddy_lock_grants_total"] != "1" || got[`caddy_lock_role{role="active"}`] != "0" || got["caddy_lock_connections"] != "0" {
		t.Errorf("a node that has ended has %v", got)
	}
}

func TestMetricsAreNamedAsPrometheusWants(t *testing.T) {
	admin := clustertest.FreeAddr(t)
	run(t, strings.Replace(plain(clustertest.FreeAddr(t), ""), "admin off", "admin "+admin, 1))
	_, body := request(t, http.MethodGet, "http://"+admin+"/metrics")
	problems, err := promlint.New(strings.NewReader(body)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "caddy_lock_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

func TestWithoutLocksThereAreNoMetricsOfThem(t *testing.T) {
	admin, locks := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	nothing := "{\nadmin " + admin + "\n}"
	run(t, nothing)
	for range 2 {
		if got := scrape(t, admin); len(got) > 0 {
			t.Errorf("a caddy without locks has %v", got)
		}
		mustLoad(t, strings.Replace(plain(locks, ""), "admin off", "admin "+admin, 1))
		if len(scrape(t, admin)) == 0 {
			t.Error("a caddy with locks has no metrics of them")
		}
		mustLoad(t, nothing)
	}
}

func TestMetricsAndStatusSayWhoIsNearALimit(t *testing.T) {
	locks, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, withAdmin(locks, admin, "access {\nallow acquire *\nquota anonymous {\nmax_keys 2\n}\n}"))
	s := speak(t, locks)
	s.acquire("1", "60")
	s.acquire("2", "60")
	s.expect("A 60 try 3", "E A too-many-keys 3")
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

// Metrics are open to all who reach them, and the status to every operator.
func TestNoMetricAndNoStatusNamesAKeyOrItsClients(t *testing.T) {
	locks, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, withAdmin(locks, admin, "access {\nallow acquire concealed/*\n}"))
	holder, waiter := speak(t, locks), speak(t, locks)
	holder.ask("H concealed-client 1")
	holder.acquire("concealed/held", "60")
	holder.expect("A 60 try denied/concealed", "E A denied denied/concealed")
	waiter.say("A 60 60 concealed/held")
	eventually(t, func() error {
		if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/contended"); !strings.Contains(body, "concealed/held") {
			return fmt.Errorf("nobody waits: %s", body)
		}
		return nil
	})
	for _, path := range []string{"/metrics", "/lock/status"} {
		if _, body := request(t, http.MethodGet, "http://"+admin+path); !strings.Contains(body, "held") || strings.Contains(body, "concealed") {
			t.Errorf("%s answers %s", path, body)
		}
	}
}
