//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Gremlins has no options for choosing mutants or the test command. It calls "go" for
// both, so this program stands in for "go" on gremlins' PATH.

// settingsVariable is the environment variable that carries goSettings.
const settingsVariable = "CADDYLOCK_MUTATION"

type goSettings struct {
	Runner testRunner
	// Profile selects mutants: gremlins tests the ones that a coverage profile covers. A
	// measured profile would leave out every constant and every condition of a case.
	Profile string
}

// The exit codes that gremlins expects of "go test".
const (
	exitPassed = iota
	exitFailed
	exitNotViable
	exitBroken // gremlins counts the mutant as a survivor
)

// goCommandEnv returns the environment entry that goCommand needs.
func goCommandEnv(runner testRunner, selected []mutant) (string, error) {
	var profile strings.Builder
	profile.WriteString("mode: set\n")
	for _, m := range selected {
		fmt.Fprintf(&profile, "%s:%d.%d,%[2]d.%[3]d 1 1\n", m.file, m.line, m.column)
	}
	settings, err := json.Marshal(goSettings{runner, profile.String()})
	return settingsVariable + "=" + string(settings), err
}

// goCommand answers one of gremlins' calls, and returns the exit code.
func goCommand(args []string) int {
	switch err := answer(args); {
	case err == nil:
		return exitPassed
	case errors.Is(err, errTestsFail):
		return exitFailed
	case errors.Is(err, errNotViable):
		return exitNotViable
	default:
		fmt.Fprintln(os.Stderr, err)
		return exitBroken
	}
}

func answer(args []string) error {
	var settings goSettings
	if err := json.Unmarshal([]byte(os.Getenv(settingsVariable)), &settings); err != nil {
		return err
	}
	switch i := slices.Index(args, "-coverprofile"); {
	case slices.Equal(args, []string{"mod", "download"}):
		return nil // the build fetches the few modules that it needs
	case i >= 0:
		return os.WriteFile(args[i+1], []byte(settings.Profile), 0o600)
	case slices.Contains(args, "-failfast"):
		_, err := settings.Runner.test(context.Background(), ".")
		return err
	}
	return fmt.Errorf("unexpected call: go %s", strings.Join(args, " "))
}
