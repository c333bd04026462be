package caddymodule

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// withStorage returns a configuration whose storage is this folder of the home.
func (h *home) withStorage(folder string) string {
	return strings.Replace(h.config(""), "{", "{\n\tstorage file_system "+h.Path(folder), 1)
}

// declareJob runs a node just long enough to declare a job that is overdue after a second.
func (h *home) declareJob(config, key string) {
	h.t.Helper()
	p := h.serve(config)
	nodetest.Dial(h.t, h.addr).Expect("Q+monitor=1 "+key, "Q 0 0 0 "+key)
	p.Stop()
}

func (h *home) runStorage(args ...string) {
	h.t.Helper()
	args = append([]string{"storage", "--config", h.Path("Caddyfile")}, args...)
	if out, err := h.Command(args...).CombinedOutput(); err != nil {
		h.t.Fatalf("%q: %v: %s", args, err, out)
	}
}

func (h *home) wantOverdue(keys ...string) {
	h.t.Helper()
	for _, key := range keys {
		poll.Until(h.t, key+" is overdue", func() bool {
			out, err := h.Command("lock", "status", "--check-jobs", key, "--address", h.Admin()).CombinedOutput()
			return err != nil && strings.Contains(string(out), "overdue")
		})
	}
}

func TestProcessStorageArchiveCarriesTheMonitoredJobs(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	// Each case prepares the storage that gets the archive, and returns its further jobs.
	for name, prepare := range map[string]func(old *home) (to *home, folder string, jobs []string){
		"a new storage": func(old *home) (*home, string, []string) { return old, "new", nil },
		"a new machine": func(old *home) (*home, string, []string) { return newHome(old.t), "caddy", nil },
		"a storage with a later job": func(old *home) (*home, string, []string) {
			old.declareJob(old.withStorage("caddy"), "later")
			return old, "caddy", []string{"later"}
		},
		"a machine with its own job": func(old *home) (*home, string, []string) {
			other := newHome(old.t)
			other.declareJob(other.withStorage("caddy"), "own")
			return other, "caddy", []string{"own"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := newHome(t)
			archive := old.Path("storage.tar")
			old.declareJob(old.withStorage("caddy"), "exported")
			old.runStorage("export", "--output", archive)

			to, folder, jobs := prepare(old)
			config := to.withStorage(folder)
			to.Write(config)
			to.runStorage("import", "--input", archive)
			for range 2 { // The second start has only the node's own file.
				p := to.serve(config)
				to.wantOverdue(append(jobs, "exported")...)
				p.Stop()
				to.wantNoImportedJobs(folder)
			}
		})
	}
}

func (h *home) wantNoImportedJobs(folder string) {
	h.t.Helper()
	for _, pattern := range []string{"/caddylock/imported-grants", "/caddylock/*/node/imported-grants"} {
		if left, _ := filepath.Glob(h.Path(folder + pattern)); len(left) > 0 {
			h.t.Errorf("the node has left %q", left)
		}
	}
}
