package caddymodule

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/mholt/caddy-l4/layer4"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
)

// serverSpy is a handler that notes what lockServers finds when it is provisioned.
type serverSpy struct{}

// spied has the servers that were found, by app and name.
var spied map[string]listeners.Server

func init() { caddy.RegisterModule(serverSpy{}) }

func (serverSpy) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "layer4.handlers.test_server_spy", New: func() caddy.Module { return new(serverSpy) }}
}

func (serverSpy) Provision(ctx caddy.Context) error {
	for _, server := range listeners.Find(ctx) {
		spied[server.App+" "+server.Name] = server
	}
	return nil
}

func (serverSpy) Handle(*layer4.Connection, layer4.Handler) error { return nil }

func TestTheServersOfLocksAreFound(t *testing.T) {
	freshFolders(t)
	t.Setenv("LOCK_TEST_PORT", "7303")
	spied = make(map[string]listeners.Server)
	const (
		locks    = `{"handler": "test_server_spy"}, {"handler": "lock"}`
		subroute = `{"handler": "test_server_spy"}, {"handler": "subroute", "routes": [{"handle": [{"handler": "lock_guard"}]}, {"handle": [{"handler": "lock"}]}]}`
		nothing  = `{"handler": "test_server_spy"}, {"handler": "echo"}`
	)
	server := func(listen, handlers string) string {
		return fmt.Sprintf(`{"listen": [%q], "routes": [{"handle": [%s]}]}`, listen, handlers)
	}
	config := fmt.Sprintf(`{"apps": {
		"layer4": {"servers": {"plain": %s, "deep": %s, "other": %s}},
		"http": {"servers": {
			"beside": {"listen": ["127.0.0.1:{env.LOCK_TEST_PORT}"], "listener_wrappers": [{"wrapper": "layer4", "routes": [{"handle": [%s]}]}]},
			"web": {"listen": [":7304"]}
		}}
	}}`, server(":7301-7302", locks), server("unix//run/lock.sock|0200", subroute), server(":7305", nothing), locks)
	if err := validate([]byte(config)); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, key := range slices.Sorted(maps.Keys(spied)) {
		got = append(got, fmt.Sprint(key, " ", spied[key].Listen))
		if !listeners.ServesLocks(spied[key].Routes) {
			t.Errorf("the routes of %s are gone", key)
		}
	}
	want := "http beside [127.0.0.1:7303], layer4 deep [unix//run/lock.sock|0200], layer4 plain [:7301-7302]"
	if strings.Join(got, ", ") != want {
		t.Errorf("found %q, want %q", got, want)
	}
}
