package caddymodule

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestValidatingHasNoSideEffects(t *testing.T) {
	dir := freshDirs(t)
	config, err := adapt(plainConfig(ports.Free(t), "max_lease 1h"))
	must(t, err)
	if err := validate(config); err != nil {
		t.Fatal(err)
	}
	if files := filesIn(t, dir); len(files) != 0 {
		t.Errorf("validating wrote %q", files)
	}
	if n, exists := hosts.References(nodeName); exists {
		t.Errorf("validating left %d references to the host", n)
	}
}

func TestValidatingDoesNotAffectRunningServer(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, "max_lease 1h"))
	s := nodetest.Dial(t, addr)
	token := s.Acquire("60", "k")
	for range 3 {
		config, err := adapt(plainConfig(addr, "max_lease 1m"))
		must(t, err)
		if err := validate(config); err != nil {
			t.Fatal(err)
		}
	}
	s.ExpectHolder(token, "k")
	s.Acquire("3600", "another")
	if n, _ := hosts.References(nodeName); n != 1 {
		t.Errorf("there are %d references to the host, want 1", n)
	}
}

func TestOptionValidationErrors(t *testing.T) {
	freshDirs(t)
	for _, c := range []struct{ app, guard, want string }{
		{`{"monitor": [{"key": "jobs/*"}]}`, "", "a pattern cannot find a job that never ran; name each key"},
		{`{"monitor": [{"key": "a"}, {"key": "a"}]}`, "", `monitor names "a" twice`},
		{`{"max_keys": -1}`, "", "max_keys is -1; write a number from 1 to "},
		{`{"max_waiters_per_key": -1}`, "", "max_waiters_per_key is -1; write a number from 1 to "},
		{`{"max_waiters": -1}`, "", "max_waiters is -1; write a number from 1 to "},
		{`{"max_connections": -5}`, "", "max_connections is -5; write a number from 1 to "},
		{`{"max_key_bytes": 2000}`, "", "max_key_bytes is 2000; write a number from 1 to 1024"},
		{`{"max_outbox": 10}`, "", "max_outbox is 10; write a number from 65536 to "},
		{`{"max_lease": "-1s"}`, "", "max_lease is -1s; write a duration from 1ms to "},
		{`{"max_lease": 30}`, "", `max_lease is 30: a number without a unit means nanoseconds; write "30s" for seconds`},
		{`{"failback_delay": 5}`, "", `failback_delay is 5: a number without a unit`},
		{`{"failback_delay": "5"}`, "", `failback_delay is "5": it needs a unit: write 5s for seconds`},
		{`{}`, `, "handshake_timeout": 10`, `handshake_timeout is 10: a number without a unit`},
		{`{"event_loop": "no"}`, "", "event_loop is"},
		{`{"event_loop": false}`, "", "event_loop is false, but takes a string"},
		{`{"reconnect_grace": "2h"}`, "", "reconnect_grace is 2h; write a duration from "},
		{`{"client_timeout": "1ms"}`, "", "client_timeout is 1ms; write a duration from 1s to "},
		{`{"shutdown_timeout": "1ms"}`, "", "shutdown_timeout is 1ms; write a duration from 100ms to 10m"},
		{`{"shutdown_timeout": "1h"}`, "", "shutdown_timeout is 1h; write a duration from 100ms to 10m"},
		{`{"journal": "always"}`, "", "journal is 'always'; write on, fsync or off"},
		{`{"replication": "quorum"}`, "", "replication quorum needs at least three nodes"},
		{`{"replication": "quorum", "advertise": "127.0.0.1:1"}`, "", "replication quorum needs at least three nodes"},
		{`{"replication": "quorum", "advertise": "127.0.0.1:1", "peers": ["127.0.0.1:1 127.0.0.1:2"], "secret": ["0123456789abcdef"]}`, "", "gains nothing with two nodes"},
		{`{"replication": "quorum", "journal": "off"}`, "", "replication quorum needs the journal"},
		{`{"max_lese": "1h"}`, "", `unknown field "max_lese"`},
		{`{}`, `, "handshake_timeout": "1ms"`, "handshake_timeout is 1ms; write a duration from 100ms to 10m"},
		{`{}`, `, "max_connections": -1`, "max_connections is -1; write a number from 1, or leave it out"},
	} {
		config := fmt.Sprintf(`{"apps": {"lock": %s, "layer4": {"servers": {"s": {"listen": [":7301"],
			"routes": [{"handle": [{"handler": "lock_guard"%s}, {"handler": "lock"}]}]}}}}}`, c.app, c.guard)
		if err := validate([]byte(config)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("validating %s with guard %s\nerror: %v\nwant:  %s", c.app, c.guard, err, c.want)
		}
	}
	if n, exists := hosts.References(nodeName); exists {
		t.Errorf("rejected configurations left %d references to the host", n)
	}
}

func TestJSONAndCaddyfileDurationsAgree(t *testing.T) {
	t.Parallel()
	const day = caddy.Duration(24 * time.Hour)
	for text, want := range map[string]caddy.Duration{"1d": day, "1d12h": day + day/2, "24h": day, "5min": caddy.Duration(5 * time.Minute), "“30s”": caddy.Duration(30 * time.Second)} {
		var fromJSON App
		must(t, json.Unmarshal(fmt.Appendf(nil, `{"max_lease": %q, "reconnect_grace": %d.0}`, text, want), &fromJSON))
		if fromJSON.MaxLease != want || fromJSON.ReconnectGrace != want {
			t.Errorf("JSON %s: got %s, and %s as a number, want %s", text, time.Duration(fromJSON.MaxLease), time.Duration(fromJSON.ReconnectGrace), time.Duration(want))
		}
		if got := adaptApp(t, "max_lease "+text); got.MaxLease != want {
			t.Errorf("Caddyfile %s: got %s, want %s", text, time.Duration(got.MaxLease), time.Duration(want))
		}
	}
}

func TestMaxConnectionsFitsFileLimit(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.WarnLevel)
	log := zap.New(core)
	const fit = 90
	for _, c := range []struct{ configured, want, warnings int }{
		{0, fit, 0},
		{50, 50, 0},
		{fit, fit, 0},
		{1000, fit, 1},
	} {
		s, err := (&App{MaxConnections: c.configured}).resolve(fit, log)
		must(t, err)
		if got := s.options.MaxConnections; got != c.want {
			t.Errorf("max_connections %d where %d fit: got %d, want %d", c.configured, fit, got, c.want)
		}
		if got := len(logs.TakeAll()); got != c.warnings {
			t.Errorf("max_connections %d where %d fit: got %d warnings, want %d", c.configured, fit, got, c.warnings)
		}
	}
}

// An explicit max_keys always applies, with a warning if it may not fit.
func TestMaxKeysOverridesMemoryBudget(t *testing.T) {
	t.Parallel()
	memory := limits.Memory{Bytes: 1 << 30, Source: "cgroup"}
	for _, c := range []struct {
		configured int
		event      string
	}{{0, "memory-limit"}, {1000, "memory-limit"}, {50_000_000, "max-keys-high"}} {
		s, err := (&App{MaxKeys: c.configured}).resolve(1000, zap.NewNop())
		must(t, err)
		if s.options.FixedMaxKeys != (c.configured != 0) {
			t.Errorf("max_keys %d: FixedMaxKeys = %t, want %t", c.configured, s.options.FixedMaxKeys, c.configured != 0)
		}
		s.options.Memory = memory.ForClients()
		core, logs := observer.New(zap.InfoLevel)
		memory.Log(&s.options, zap.New(core))
		if lines := logs.All(); len(lines) != 1 || lines[0].ContextMap()["event"] != c.event {
			t.Errorf("max_keys %d: got log %v, want %s", c.configured, lines, c.event)
		}
	}
}
