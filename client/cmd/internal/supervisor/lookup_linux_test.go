package supervisor

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/executable"
)

func TestLookUpRejectsScriptOnlyIfEnvCannotFindItsInterpreter(t *testing.T) {
	for shebang, want := range map[string]int{
		"#!/usr/bin/env no-such3.1":               cli.ExitNotFound,
		"#! /bin/env  no-such ":                   cli.ExitNotFound,
		"#!/usr/bin/env -S no-such run --fast":    cli.ExitNotFound,
		"#!/usr/bin/env sh\r":                     cli.ExitNotFound,
		"#!/usr/bin/env sh -e":                    cli.ExitNotFound,
		"#!/usr/bin/env /no/such":                 cli.ExitNotFound,
		"#!/usr/bin/env sh":                       cli.ExitOK,
		"#!/usr/bin/env -S sh -e":                 cli.ExitOK,
		"#!/usr/bin/env -S PATH=/opt/bin no-such": cli.ExitOK,
		"#!/usr/bin/env -S -i no-such":            cli.ExitOK,
		"#!/usr/bin/env -S no-such${SUFFIX}":      cli.ExitOK,
		"# /usr/bin/env no-such":                  cli.ExitOK,
	} {
		path := filepath.Join(t.TempDir(), "script")
		if err := executable.Write(path, shebang+"\n"); err != nil {
			t.Fatal(err)
		}
		if _, err := LookUp(path); cli.ExitCode(err) != want {
			t.Errorf("%q: got %v, want exit code %d", shebang, err, want)
		}
	}
}

// The kernel resolves link/.. to the parent of the link's target, and so do the shells and env.
func TestLookUpFollowsALinkBeforeTheDotsInAFolderOfPATH(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(
		os.MkdirAll("bin", 0o700), os.MkdirAll("release/bin", 0o700), os.MkdirAll("release/lib", 0o700), os.Symlink("release/lib", "link"),
		executable.Write("bin/job", "#!/bin/sh\necho beside the link\n"),
		executable.Write("release/bin/job", "#!/usr/bin/env interpreter\n"),
		executable.Write("release/bin/interpreter", "#!/bin/sh\necho beside the target\n"),
	); err != nil {
		t.Fatal(err)
	}

	for _, folder := range []string{"link/../bin", "./link/../bin/", dir + "/link/../bin"} {
		t.Setenv("PATH", "/no/such:"+folder)
		path, err := LookUp("job")
		if err != nil {
			t.Fatalf("%s: %v", folder, err)
		}
		if out, err := exec.CommandContext(t.Context(), path).Output(); string(out) != "beside the target\n" {
			t.Errorf("%s: %s printed %q (%v), want the job beside the link's target", folder, path, out, err)
		}

		for _, name := range []string{"missing", "", ".", ".."} {
			if _, err := LookUp(name); cli.ExitCode(err) != cli.ExitNotFound {
				t.Errorf("%s: got %v for %q, want that it was not found", folder, err, name)
			}
		}
	}
}
