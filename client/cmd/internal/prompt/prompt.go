// Package prompt asks the user at a terminal before a command changes something.
package prompt

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"golang.org/x/term"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// WasTyped reports whether a person has entered the command. A terminal alone does not show that, because a
// script inherits it.
func WasTyped(sys *cli.System) bool {
	return term.IsTerminal(int(sys.Stdin.Fd())) && term.IsTerminal(int(sys.Stderr.Fd())) && !inScript()
}

// Confirm fails unless the answer is yes.
func Confirm(ctx context.Context, sys *cli.System, question string) error {
	_, _ = fmt.Fprintf(sys.Stderr, "%s [y/N] ", question)
	answer := make(chan string, 1)
	go func() { // Abandoned if ctx ends, because the process then exits.
		line, _ := bufio.NewReader(sys.Stdin).ReadString('\n')
		answer <- line
	}()
	select {
	case line := <-answer:
		if word := strings.ToLower(strings.TrimSpace(line)); word == "y" || word == "yes" {
			return nil
		}
		return cli.ExitErrorf(cli.ExitRefused, "nothing was changed")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
