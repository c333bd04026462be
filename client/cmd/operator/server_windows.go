package operator

import (
	"os"
	"os/exec"
	"os/signal"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// replaceProcess runs cmd and returns its exit code as a [cli.QuietExit], because Windows cannot
// replace a process.
func replaceProcess(cmd *exec.Cmd) error {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt) // The console also sends Ctrl+C to cmd.
	if err := cmd.Run(); cmd.ProcessState == nil {
		return err
	}
	return &cli.QuietExit{Code: cmd.ProcessState.ExitCode()}
}
