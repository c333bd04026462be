package caddymodule

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
)

var update = flag.Bool("update", false, "rewrite the expected JSON in testdata/adapt")

// Each file holds a Caddyfile and the expected JSON.
func TestCaddyfileAdaptsToJSON(t *testing.T) {
	const divider = "----------\n"
	files, err := filepath.Glob("testdata/adapt/*.caddyfiletest")
	if err != nil || len(files) == 0 {
		t.Fatal("no files", err)
	}
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			file, err := os.ReadFile(path)
			must(t, err)
			config, want, _ := strings.Cut(string(file), divider)
			got := adaptIndented(t, config)
			if *update {
				if err := os.WriteFile(path, []byte(config+divider+got), 0o600); err != nil {
					t.Fatal(err)
				}
				return
			}
			if got != want {
				t.Errorf("adapted to\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// adaptIndented adapts a Caddyfile to indented JSON.
func adaptIndented(t *testing.T, config string) string {
	t.Helper()
	adapted, err := adapt(config)
	must(t, err)
	var out bytes.Buffer
	if err := json.Indent(&out, adapted, "", "\t"); err != nil {
		t.Fatal(err)
	}
	return out.String() + "\n"
}

// Editors, web pages and Windows add invisible and look-alike characters.
func TestCaddyfileToleratesEditorArtifacts(t *testing.T) {
	t.Parallel()
	const config = "{\n\tlock {\n\t\tmax_lease 1d\n\t\tmax_keys 1000\n\t\tadvertise a.test:7301\n\t\tpeers a.test:7301 b.test:7301\n\t\tsecret {env.S}\n" +
		"\t\treplication sync\n\t\taccess {\n\t\t\tallow acquire backup/* \"a,b\"\n\t\t}\n\t}\n}\n"
	want := adaptIndented(t, config)
	for what, replace := range map[string][]string{
		"Windows line ends": {"\n", "\r\n"}, "spaces at the ends of lines": {"\n", "  \n"}, "non-breaking spaces": {"\t", "\u00a0\u00a0", " ", "\u00a0"},
		"a zero-width space before options": {"max_", "\u200bmax_", "allow", "allow\u200b"}, "full-width digits": {"1000", "１０００", "1d", "１d"}, "typographic quotation marks": {"sync", "“sync”", "1d", "“1d”", "1000", "‘1000’"},
	} {
		if got := adaptIndented(t, strings.NewReplacer(replace...).Replace(config)); got != want {
			t.Errorf("with %s it is adapted to\n%s\nwant\n%s", what, got, want)
		}
	}
	if got := adaptIndented(t, "\ufeff"+strings.TrimSpace(config)); got != want {
		t.Errorf("with a byte-order mark it is adapted to\n%s", got)
	}
}

func TestExampleCaddyfilesAreFormatted(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("../packaging/caddyfiles/*.caddyfile")
	for _, path := range append(files, "../caddyfile.example", "../docs/examples/model-server.caddyfile", "../docs/examples/model-fleet.caddyfile") {
		file, err := os.ReadFile(path)
		must(t, err)
		if formatted := caddyfile.Format(file); !bytes.Equal(formatted, file) {
			t.Errorf("caddy fmt changes %s to\n%s", path, formatted)
		}
	}
}

func TestCaddyfileErrors(t *testing.T) {
	t.Parallel()
	const (
		options      = "write one of max_lease, max_keys, max_waiters_per_key, max_waiters, max_connections, max_key_bytes, max_outbox, reconnect_grace, client_timeout, max_connection_age, long_wait, max_history, monitor, access, certificate, crl_file, audit, journal, event_loop, shutdown_timeout, advertise, peers, secret, peer_tls, insecure_peers, replication, heartbeat, failure_timeout, failback_delay"
		guardOptions = "write one of handshake_timeout, max_connections"
	)
	for _, c := range []struct{ config, want string }{
		{appConfig("max_lese 1h"), "lock has no option 'max_lese'; " + options},
		{appConfig("max_keys 5\nmax_keys 6"), "lock has the option max_keys twice; write it once"},
		{appConfig("max_lease"), "lock option max_lease has no value; write a duration above 0, such as 'max_lease 24h'"},
		{appConfig("max_keys"), "lock option max_keys has no value; write a whole number above 0, such as 'max_keys 10000000'"},
		{appConfig("journal"), "lock option journal has no value; write on, fsync or off, such as 'journal on'"},
		{appConfig("journal sync"), "lock option journal cannot be 'sync'; write on, fsync or off, such as 'journal on', or leave it out"},
		{appConfig("max_lease soon"), "lock option max_lease cannot be 'soon': expected a duration, such as 10s or 1m30s"},
		{appConfig("max_lease 5"), "lock option max_lease cannot be '5': it needs a unit: write 5s for seconds"},
		{appConfig("reconnect_grace 0s"), "lock option reconnect_grace cannot be '0s'; write a duration above 0, such as 'reconnect_grace 5s', or leave it out"},
		{appConfig("client_timeout -1s"), "lock option client_timeout cannot be '-1s'; write a duration above 0, such as 'client_timeout 15s', or leave it out"},
		{appConfig("max_keys many"), "lock option max_keys cannot be 'many'; write a whole number above 0, such as 'max_keys 10000000', or leave it out"},
		{appConfig("max_keys 1.5"), "lock option max_keys cannot be '1.5'; write a whole number above 0, such as 'max_keys 10000000', or leave it out"},
		{appConfig("max_keys 0"), "lock option max_keys cannot be '0'; write a whole number above 0, such as 'max_keys 10000000', or leave it out"},
		{appConfig("max_keys 99999999999999999999"), "lock option max_keys cannot be '99999999999999999999'; write a whole number above 0, such as 'max_keys 10000000', or leave it out"},
		{appConfig("max_lease 1h 2h"), "lock option max_lease takes one value, but also has '2h'; write one value without spaces"},
		{appConfig("max_lease 24 h"), "lock option max_lease takes one value, but also has 'h'; write one value without spaces"},
		{appConfig("max_lease 1h {\nx\n}"), "lock option max_lease takes no block; write 'max_lease 1h'"},
		{"{\nlock max_lease 1h\n}", "lock takes no arguments, but has 'max_lease'; put its options inside a block, { … }"},
		{"{\nlock {\nmax_keys 5\n}\nlock {\nmax_lease 1h\n}\n}", "the global option lock appears twice; merge the two blocks"},
		{routeWith("lock now"), "lock takes no arguments, but has 'now'; write nothing after it"},
		{routeWith("lock {\nmax_lease 1h\n}"), "lock has no option 'max_lease'; write it without a block, and move max_lease to the global lock block"},
		{routeWith("lock {\nmax_lese 1h\n}"), "lock has no option 'max_lese'; write it without a block, at"},
		{routeWith("lock_guard 10s\nlock"), "lock_guard takes no arguments, but has '10s'; put its options inside a block, { … }"},
		{routeWith("lock_guard {\ntimeout 10s\n}\nlock"), "lock_guard has no option 'timeout'; " + guardOptions},
		{routeWith("lock_guard {\nhandshake_timeout\n}\nlock"), "lock_guard option handshake_timeout has no value; write a duration above 0, such as 'handshake_timeout 10s'"},
		{routeWith("lock_guard {\nmax_connections few\n}\nlock"), "lock_guard option max_connections cannot be 'few'; write a whole number above 0, such as 'max_connections 5000', or leave it out"},
		{matcherConfig("lock now"), "lock takes no arguments, but has 'now'; write nothing after it"},
		{matcherConfig("lock {\nnow\n}"), "lock has no option 'now'; write it without a block"},
	} {
		_, err := adapt(c.config)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("adapting\n%s\nerror: %v\nwant:  %s", c.config, err, c.want)
		}
	}
}

// appConfig returns a Caddyfile with these options in the global lock block.
func appConfig(options string) string { return fmt.Sprintf("{\nlock {\n%s\n}\n}", options) }

// routeWith returns a Caddyfile with a route of these handlers.
func routeWith(handlers string) string {
	return fmt.Sprintf("{\nlayer4 {\n:7301 {\nroute {\n%s\n}\n}\n}\n}", handlers)
}

// matcherConfig returns a Caddyfile with a route that has this matcher.
func matcherConfig(matcher string) string {
	return fmt.Sprintf("{\nlayer4 {\n:7301 {\n@m {\n%s\n}\nroute @m {\nlock\n}\n}\n}\n}", matcher)
}
