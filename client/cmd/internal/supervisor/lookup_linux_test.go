package supervisor

import (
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
