package caddymodule

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	"github.com/caddyserver/certmagic"

	// The adapter, and its global options.
	_ "github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/clustertest"
)

// adapt turns a Caddyfile into JSON.
func adapt(config string) ([]byte, error) {
	json, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(config), map[string]any{"filename": "Caddyfile"})
	return json, err
}

// load makes the Caddyfile the running configuration of this process.
func load(config string) error {
	json, err := adapt(config)
	if err != nil {
		return err
	}
	return caddy.Load(json, true)
}

// run runs Caddy in this process, with fresh directories, until the test ends. A process has only
// one Caddy, so the test must not be parallel.
func run(t *testing.T, config string) {
	t.Helper()
	freshDirs(t)
	mustLoad(t, config)
	t.Cleanup(func() {
		// Stop alone leaves the admin endpoint open.
		clustertest.StopIdle(t, func() error { return errors.Join(load(emptyConfig), caddy.Stop()) })
	})
}

func mustLoad(t *testing.T, config string) {
	t.Helper()
	if err := load(config); err != nil {
		t.Fatalf("loading %s: %v", config, err)
	}
}

func stop(t *testing.T) {
	t.Helper()
	if err := caddy.Stop(); err != nil {
		t.Fatal(err)
	}
}

// plainConfig returns a Caddyfile that serves locks at addr without TLS. more adds global options.
func plainConfig(addr string, lockOptions string, more ...string) string {
	if !strings.Contains(lockOptions, "client_timeout") {
		// A test that speaks the protocol itself does not ping while it waits.
		lockOptions += "\nclient_timeout 1h"
	}
	return fmt.Sprintf(`{
	admin off
	lock {
		%s
	}
	layer4 {
		%s {
			route {
				lock
			}
		}
	}
	%s
}
`, lockOptions, addr, strings.Join(more, "\n"))
}

// configFile reads a file and applies replacements. Every old string must occur, so that the file
// cannot drift from its test.
func configFile(t *testing.T, path string, oldnew ...string) string {
	t.Helper()
	file, err := os.ReadFile(path)
	must(t, err)
	config := string(file)
	for i := 0; i < len(oldnew); i += 2 {
		if !strings.Contains(config, oldnew[i]) {
			t.Fatalf("%s does not contain %q", path, oldnew[i])
		}
		config = strings.ReplaceAll(config, oldnew[i], oldnew[i+1])
	}
	return config
}

// validate does what "caddy validate" does.
func validate(config []byte) error {
	if err := caddytest.HideLog(); err != nil {
		return err
	}
	var c *caddy.Config
	if err := json.Unmarshal(config, &c); err != nil {
		return err
	}
	return caddy.Validate(c)
}

// adaptApp returns the App that these Caddyfile options produce.
func adaptApp(t *testing.T, options string) *App {
	t.Helper()
	config, err := adapt(appConfig(options))
	must(t, err)
	var parsed struct{ Apps struct{ Lock *App } }
	must(t, json.Unmarshal(config, &parsed))
	return parsed.Apps.Lock
}

// validateWithLog validates a Caddyfile and returns its log output.
func validateWithLog(t *testing.T, config string) (log string, err error) {
	t.Helper()
	warnedListeners.Clear() // A process warns of each address once.
	dir, err := os.MkdirTemp(scratch, "")
	must(t, err)
	path := filepath.Join(dir, "log")
	config = strings.Replace(config, "{\n", "{\nlog {\noutput file "+path+"\n}\n", 1)
	adapted, err := adapt(config)
	if err != nil {
		t.Fatalf("%v in\n%s", err, config)
	}
	err = validate(adapted)
	text, _ := os.ReadFile(path)
	return string(text), err
}

// withAdmin is plainConfig with an admin endpoint.
func withAdmin(addr, admin, lockOptions string) string {
	return strings.Replace(plainConfig(addr, lockOptions), "admin off", "admin "+admin, 1)
}

const emptyConfig = "{\n\tadmin off\n}"

// validateCaddyfile adapts and validates a Caddyfile.
func validateCaddyfile(config string) error {
	adapted, err := adapt(config)
	if err != nil {
		return err
	}
	return validate(adapted)
}

// freshDirs gives the test its own data and configuration directories and returns their parent.
// Every test that runs a node in this process calls it, so it also installs the leak check.
func freshDirs(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	useDirs(dir, func(name, value string) error { t.Setenv(name, value); return nil })
	clustertest.WantNoLeaks(t)
	return dir
}

// useDirs moves Caddy's directories into dir, including the paths that Caddy computed at
// initialization.
func useDirs(dir string, setenv func(name, value string) error) {
	for _, name := range []string{"HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		if err := setenv(name, dir); err != nil {
			panic(err)
		}
	}
	caddy.DefaultStorage = &certmagic.FileStorage{Path: caddy.AppDataDir()}
	caddy.ConfigAutosavePath = filepath.Join(caddy.AppConfigDir(), "autosave.json")
}

// filesIn lists the files under dir, recursively.
func filesIn(t *testing.T, dir string) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	})
	must(t, err)
	return files
}
