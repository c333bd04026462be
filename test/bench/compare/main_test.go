package main

import (
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
)

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// redisFailed finds what went wrong with Redis. The disk that etcd needs may be slow.
var redisFailed = regexp.MustCompile(`Redis.*\| failed.*`)

var rowOfCaddylock = regexp.MustCompile(`(?m)^\| ` + caddylockKind.name + ` +\|`)

// The figures of so short a time say nothing, but everything has to work: with this server,
// and with the others that are installed.
func TestEverythingIsMeasured(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"1x1", "8x64", "contended64", "tls/8x64", "async/8x64", "sync/8x64",
		"grow/connections", "grow/waiters", "grow/locks", "grow/bytes", "grow/cores", "tail", "held", "crash", "handoff",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			err := run(t.Context(), options{
				run:     regexp.MustCompile("^" + name + "$"),
				rounds:  2,
				slice:   20 * time.Millisecond,
				locks:   10_000,
				clients: 20,
				moves:   1,
				plot:    filepath.Join(t.TempDir(), "plot.svg"),
				curves:  filepath.Join(t.TempDir(), "curves.svg"),
			}, &out)
			t.Log(&out)
			if err != nil {
				t.Error(err)
			}
			if failed := redisFailed.FindString(out.String()); failed != "" {
				t.Error(failed)
			}
			if n := len(rowOfCaddylock.FindAllString(out.String(), -1)); n != 1 {
				t.Errorf("%s is in %d tables, want 1", caddylockKind.name, n)
			}
		})
	}
}

// No machine has the second core, so nothing can be measured there, and that is said.
func TestServersKeepToTheirCores(t *testing.T) {
	t.Parallel()
	for cores, works := range map[string]bool{"0": true, "8191": false} {
		for _, name := range []string{"1x1", "grow/cores", "tail", "held"} {
			var out strings.Builder
			err := run(t.Context(), options{
				run: regexp.MustCompile("^" + name + "$"), rounds: 1, slice: 20 * time.Millisecond, serverCores: cores,
				locks: 1000, clients: 20, moves: 1,
				plot: filepath.Join(t.TempDir(), "plot.svg"), curves: filepath.Join(t.TempDir(), "curves.svg"),
			}, &out)
			if (err == nil) != works {
				t.Errorf("%s on core %s: %v\n%s", name, cores, err, &out)
			}
		}
	}
}

func TestThePlotIsAnImageWithAllNames(t *testing.T) {
	file := filepath.Join(t.TempDir(), "plot.svg")
	samples := []*sample{{Result: load.Result{Pairs: 100, Elapsed: time.Second}, cpu: time.Millisecond}}
	err := writePlot(file, []table{{
		workload: workload{short: "1 connection"},
		rows:     []*row{{kind: caddylockKind, samples: samples}, {kind: etcdKind, err: io.EOF}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	text := textOf(t, file)
	for _, want := range []string{"1 connection", caddylockKind.name, etcdKind.name} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in the plot, which says %q", want, text)
		}
	}
}

func TestWhoIsNotInstalledIsNamed(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var out strings.Builder
	if err := run(t.Context(), options{run: regexp.MustCompile("^none$")}, &out); err != nil {
		t.Error(err)
	}
	for _, k := range []kind{redisKind, etcdKind} {
		if !strings.Contains(out.String(), k.name+" takes no part") {
			t.Errorf("nothing says that %s is missing:\n%s", k.name, &out)
		}
	}
}

// textOf returns all that an image says.
func textOf(t *testing.T, file string) string {
	t.Helper()
	image, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close()
	var text strings.Builder
	for tokens := xml.NewDecoder(image); ; {
		token, err := tokens.Token()
		if errors.Is(err, io.EOF) {
			return text.String()
		}
		if err != nil {
			t.Fatal(err)
		}
		if said, is := token.(xml.CharData); is {
			text.Write(said)
		}
	}
}
