package layout

import (
	"archive/zip"
	"debug/buildinfo"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/sources"
)

// userVersion is the version of this module that the test programs require.
const userVersion = "v0.9.0-test"

// textModule is the only other module that the client needs.
const textModule = "golang.org/x/text"

// user is a user's module on a fresh machine. The module cache is empty and the proxy serves only
// this module and textModule, so any other dependency fails the build.
type user struct {
	t   *testing.T
	dir string
	env []string
}

func newUser(t *testing.T, program string) *user {
	t.Helper()
	effort.SkipUnlessFull(t, "compiles the product again, in a module of its own")
	platform.SkipOnWindows(t, "makes file URLs of Unix paths")
	u := &user{t: t, dir: t.TempDir(), env: append(os.Environ(),
		"GOENV=off", "GOWORK=off", "GOTOOLCHAIN=local",
		// Other build flags than the test's own would compile the standard library again.
		"GOFLAGS="+os.Getenv("GOFLAGS")+" -modcacherw -buildvcs=false",
		"GOSUMDB=off", "GOPRIVATE=", "GONOPROXY=none", "GOVCS=*:off",
		"GOMODCACHE="+t.TempDir(), "GOPROXY=file://"+filepath.ToSlash(localProxy(t)),
	)}
	write(t, filepath.Join(u.dir, "go.mod"), "module example.com/user\n\ngo 1.26.0\n")
	write(t, filepath.Join(u.dir, "main.go"), program)
	return u
}

// localProxy creates a module proxy directory that serves only this checkout, and textModule from this machine's cache.
func localProxy(t *testing.T) string {
	t.Helper()
	proxy := t.TempDir()
	versions := filepath.Join(proxy, filepath.FromSlash(module), "@v")
	for name, content := range map[string]string{
		"list":                userVersion + "\n",
		userVersion + ".info": `{"Version":"` + userVersion + `"}`,
		userVersion + ".mod":  read(t, filepath.Join(repository, "go.mod")),
		userVersion + ".zip":  zipCheckout(t),
	} {
		write(t, filepath.Join(versions, name), content)
	}

	cache, err := exec.CommandContext(t.Context(), "go", "env", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	downloads := filepath.Join(strings.TrimSpace(string(cache)), "cache", "download")
	if err := os.CopyFS(filepath.Join(proxy, textModule), os.DirFS(filepath.Join(downloads, textModule))); err != nil {
		t.Fatal(err)
	}
	return proxy
}

// zipCheckout packs the checkout's Go sources as a module zip.
func zipCheckout(t *testing.T) string {
	t.Helper()
	var packed strings.Builder
	archive := zip.NewWriter(&packed)
	err := sources.Walk(os.DirFS(repository), func(name string) error {
		if filepath.Ext(name) != ".go" && name != "go.mod" {
			return nil
		}
		entry, err := archive.Create(module + "@" + userVersion + "/" + name)
		if err == nil {
			_, err = io.WriteString(entry, read(t, filepath.Join(repository, name)))
		}
		return err
	})
	if err := errors.Join(err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	return packed.String()
}

// write creates a file and its directory.
func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// run runs a command in the user's module and returns its combined output.
func (u *user) run(name string, args ...string) (string, error) {
	cmd := exec.CommandContext(u.t.Context(), name, args...)
	cmd.Dir, cmd.Env = u.dir, u.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must is like run, but fails the test on an error.
func (u *user) must(name string, args ...string) string {
	u.t.Helper()
	out, err := u.run(name, args...)
	if err != nil {
		u.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

const programWithLocks = `package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/fence"
)

func main() {
	locks, err := client.New(os.Args[1:], client.WithUnavailableAfter(0))
	if err != nil {
		panic(err)
	}
	defer locks.Close(context.Background())
	var guard fence.Memory
	err = locks.Do(context.Background(), "orders/42", func(ctx context.Context) error {
		return guard.Do("orders/42", client.TokenFrom(ctx), func() error { return nil })
	})
	fmt.Println(errors.Is(err, client.ErrUnavailable))
}
`

// The test takes a user's steps: go get, go mod tidy, go build. None may need a third module.
func TestClientDoesNotDependOnCaddy(t *testing.T) {
	t.Parallel()
	u := newUser(t, programWithLocks)
	u.must("go", "get", module+"/client@"+userVersion)
	u.must("go", "mod", "tidy")
	u.must("go", "vet", ".")
	u.must("go", "build", "-o", "program", ".")

	for _, line := range strings.Split(strings.TrimSpace(read(t, filepath.Join(u.dir, "go.sum"))), "\n") {
		if !strings.HasPrefix(line, module+" ") && !strings.HasPrefix(line, textModule+" ") {
			t.Errorf("go.sum has %q, want lines of %s and %s alone", line, module, textModule)
		}
	}
	program := filepath.Join(u.dir, "program")
	built, err := buildinfo.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	if len(built.Deps) != 2 || built.Deps[0].Path != module || built.Deps[1].Path != textModule {
		t.Errorf("the program is built from %v, want %s and %s alone", built.Deps, module, textModule)
	}
	missing := "unix/" + filepath.Join(ports.SocketDir(t), "missing.sock")
	if out := u.must(program, missing); out != "true\n" {
		t.Errorf("without a server the program printed %q, want true", out)
	}
}

// This shows that the test above would detect a dependency.
func TestServerDependsOnCaddy(t *testing.T) {
	t.Parallel()
	u := newUser(t, "package main\n\nimport _ \""+module+"\"\n\nfunc main() {}\n")
	out, err := u.run("go", "get", module+"@"+userVersion)
	if err == nil {
		out, err = u.run("go", "mod", "tidy")
	}
	if err == nil || !strings.Contains(out, "github.com/caddyserver/") {
		t.Errorf("got %q, %v; want an error about the missing Caddy module", out, err)
	}
}

// The database driver of package sqltest is only for tests.
func TestServerHasNoDatabaseDriver(t *testing.T) {
	t.Parallel()
	for _, dep := range listPackages(t, "-deps", ".") {
		if dep.isUnder("modernc.org") {
			t.Errorf("the server depends on %s", dep.name())
		}
	}
}
