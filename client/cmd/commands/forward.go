package commands

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// serverProgram is the name under which the packages install Caddy with the lock server.
const serverProgram = "caddylock-server"

// forwarded has the summaries of the commands that only the server's program implements.
var forwarded = map[string]string{
	"access-token":  "Generates an access token and its hash",
	"denials":       "Lists recently denied requests",
	"drain":         "Prepares a node for being stopped",
	"events":        "Prints lock and role events",
	"force-release": "Releases a lock without its holder's consent",
	"handoff":       "Makes another node of the cluster active",
	"ls":            "Lists keys that are held or waited for",
	"may":           "Tests whether the access rules allow an operation",
	"recover":       "Lets a node go on without lost locks or a lost majority",
	"show":          "Shows a key's holder and waiters",
	"status":        "Shows the cluster's health and the most contended keys",
}

func forwardedCommands(sys *cli.System) (list []*cobra.Command) {
	for name, summary := range forwarded {
		f := &forwarder{sys, name}
		cmd := &cobra.Command{
			Use: name, Short: summary,
			DisableFlagParsing: true,
			RunE:               sys.WithExitCode(f.run),
			ValidArgsFunction:  f.complete,
		}
		cmd.SetHelpFunc(f.help)
		list = append(list, cmd)
	}
	return list
}

// forwarder passes one command to the server's program.
type forwarder struct {
	sys  *cli.System
	name string
}

func (f *forwarder) run(_ *cobra.Command, args []string) error {
	server, err := f.command(append([]string{"lock", f.name}, args...))
	if err != nil {
		return err
	}
	server.Stdin, server.Stdout, server.Stderr = f.sys.Stdin, f.sys.Stdout, f.sys.Stderr
	err = replaceProcess(server)
	if cli.Wraps[*cli.QuietExit](err) {
		return err
	}
	return cli.ExitErrorf(cli.ExitNoExec, "%s cannot be executed: %w", server.Path, err)
}

// help serves "caddylock help NAME".
func (f *forwarder) help(cmd *cobra.Command, _ []string) {
	_ = cmd.RunE(cmd, []string{"--help"}) // RunE prints its error, and cobra's help cannot fail.
}

// complete asks the server's program for completions. Its reply has one candidate on each line, and
// then a colon and the directive.
func (f *forwarder) complete(_ *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	server, err := f.command(slices.Concat([]string{cobra.ShellCompRequestCmd, "lock", f.name}, args, []string{typed}))
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	reply, _ := server.Output() // A failure leaves no directive.
	lines := strings.Split(strings.TrimSpace(string(reply)), "\n")
	var directive cobra.ShellCompDirective
	if _, err := fmt.Sscanf(lines[len(lines)-1], ":%d", &directive); err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return lines[:len(lines)-1], directive
}

// command prepares a call of the server's program.
func (f *forwarder) command(args []string) (*exec.Cmd, error) {
	path, err := findServer()
	if err != nil {
		return nil, cli.ExitErrorf(cli.ExitNotFound, "this command needs %s, which is neither beside %s nor in PATH; "+
			"run it on a lock server, or as 'caddy lock %s' if your Caddy has the plugin", serverProgram, f.sys.Name, f.name)
	}
	server := exec.Command(path, args...)
	server.Env = append(slices.Clone(f.sys.Environ), cli.NameVariable+"="+f.sys.Name)
	return server, nil
}

// findServer prefers the program beside this one, because the two come from the same release.
func findServer() (path string, err error) {
	if self, err := os.Executable(); err == nil {
		if target, err := filepath.EvalSymlinks(self); err == nil {
			self = target
		}
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), serverProgram)); err == nil {
			return path, nil
		}
	}
	return exec.LookPath(serverProgram)
}
