package operator

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// packagedServer is the name under which the packages install Caddy with the lock server.
const packagedServer = "caddylock-server"

// forwardIfNeeded makes cmd and its completion run in the server's program when they need Caddy.
func forwardIfNeeded(sys *cli.System, cmd *cobra.Command) {
	run, complete := cmd.RunE, cmd.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !needsCaddy(cmd) {
			return run(cmd, args)
		}
		return sys.WithExitCode(func(*cobra.Command, []string) error {
			return forward(sys, slices.Concat([]string{"lock"}, sys.Args[1:]))
		})(cmd, args)
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		// The first argument is cobra's request for completions. A completion cannot report errors.
		if needsCaddy(cmd) && cli.Wraps[*cli.QuietExit](forward(sys, slices.Concat(sys.Args[1:2], []string{"lock"}, sys.Args[2:]))) {
			os.Exit(cli.ExitOK) // The server's program has printed the completions.
		}
		return complete(cmd, args, typed)
	}
}

// needsCaddy reports whether cmd must adapt its --config file to JSON, or evaluate the access rules
// in it. It recognizes a Caddyfile by its name, as Caddy does.
func needsCaddy(cmd *cobra.Command) bool {
	flag := func(name string) string {
		value, _ := cmd.Flags().GetString(name) // A command without the flag has no value for it.
		return value
	}
	if flag("config") == "" || flag("address") != "" {
		return false
	}
	name := strings.ToLower(filepath.Base(flag("config")))
	isCaddyfile := strings.HasPrefix(name, "caddyfile") && !strings.HasSuffix(name, ".json") || strings.HasSuffix(name, ".caddyfile")
	return isCaddyfile || flag("adapter") != "" || cmd.Name() == "may"
}

// forward replaces this process with the server's program.
func forward(sys *cli.System, args []string) error {
	path := findServer()
	if path == "" {
		return cli.ExitErrorf(cli.ExitNotFound, "--config needs the server's program to read this file, but neither %s nor a caddy "+
			"with the lock plugin is beside %s or in PATH; pass --address with the admin endpoint of a running node instead", packagedServer, sys.Name)
	}
	server := exec.Command(path, args...)
	server.Env = append(slices.Clone(sys.Environ), cli.NameVariable+"="+sys.Name)
	server.Stdin, server.Stdout, server.Stderr = sys.Stdin, sys.Stdout, sys.Stderr
	err := replaceProcess(server)
	if cli.Wraps[*cli.QuietExit](err) {
		return err
	}
	return cli.ExitErrorf(cli.ExitNoExec, "%s cannot be executed: %w", path, err)
}

// findServer returns the path of the server's program, or "". It prefers the one beside this
// program, because the two come from the same release.
func findServer() string {
	names := []string{packagedServer, "caddy"}
	if self, err := os.Executable(); err == nil {
		if target, err := filepath.EvalSymlinks(self); err == nil {
			self = target
		}
		dir := filepath.Dir(self)
		names = slices.Insert(names, 0, filepath.Join(dir, packagedServer), filepath.Join(dir, "caddy"))
	}
	for _, name := range names {
		// A caddy without the plugin would exit with 1, which is the answer "no" of may.
		if path, err := exec.LookPath(name); err == nil && (filepath.Base(name) == packagedServer || hasPlugin(path)) {
			return path
		}
	}
	return ""
}

func hasPlugin(caddy string) bool { return exec.Command(caddy, "lock", "--help").Run() == nil }
