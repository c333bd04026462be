package cli

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/internal/envfile"
	"github.com/caddylock/caddylock/test/doctable"
)

//go:generate go test -run TestManualHasTheExitCodes -write-tables
func TestManualHasTheExitCodes(t *testing.T) {
	doctable.Check(t, "../../../docs/reference/command.md", "exit codes", append([][]string{{"code", "meaning"}}, exitCodes...))
}

func TestEnvfileOverridesOnlyTheVariablesInTheHelp(t *testing.T) {
	t.Parallel()
	environ := []string{"LOCK_DSN=environment"}
	file := "LOCK_DSN=file\nLOCK_TIMEOUT=file\nDATABASE=file\n"
	want := map[string]string{"LOCK_DSN": "environment", "LOCK_TIMEOUT": "file", "DATABASE": ""}
	for _, name := range regexp.MustCompile(`LOCK_\w+`).FindAllString(connectingTopic, -1) {
		environ = append(environ, name+"=environment")
		file += name + "=file\n"
		want[name] = "file"
	}

	path := filepath.Join(t.TempDir(), ".env")
	flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
	envfile.AddFlag(flags)
	if err := errors.Join(os.WriteFile(path, []byte(file), 0o600), flags.Set("envfile", path)); err != nil {
		t.Fatal(err)
	}
	environ, err := envfile.ApplyFlag(environ, flags, func(string) {})
	if err != nil || len(environ) != len(want)-1 {
		t.Fatalf("got %q (%v), want each LOCK_ variable once", environ, err)
	}
	for name, value := range want {
		if got := (&System{Environ: environ}).Getenv(name); got != value {
			t.Errorf("%s: got %q, want %q", name, got, value)
		}
	}
}
