package caddytest

import (
	"context"
	"os"
	"os/exec"
)

// asCaddyVariable is set in a test binary that should run as caddy. The test binaries of earlier
// releases read it too, so its name must not change.
const asCaddyVariable = "CADDYLOCK_CLUSTERTEST_AS_CADDY"

// IsCaddy reports whether this package has started this process. If so, TestMain must run Caddy
// instead of the tests.
func IsCaddy() bool { return os.Getenv(asCaddyVariable) != "" }

// RunCommand returns the command "caddy run" for a server that keeps its data in dir. Caddy chooses
// the adapter by the name of configFile.
func RunCommand(binary, dir, configFile string) *exec.Cmd {
	return command(context.Background(), binary, dir, "run", "--config", configFile)
}

func command(ctx context.Context, binary, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), asCaddyVariable+"=1", "HOME="+dir, "XDG_DATA_HOME="+dir, "XDG_CONFIG_HOME="+dir)
	return cmd
}
