package setup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const deployHelp = `Gives each node its files from the folder that "caddylock init" wrote, one node at a
time. It copies the node's folder with scp, and runs its install.sh with ssh and sudo.
Clients keep their locks. Set users, ports and jump hosts in ~/.ssh/config.

Without a NODE, it deploys to all. It passes a node that fails, and names it at the
end. That node keeps its old access rules, so deploy again as soon as it is back.

The exit code is 69 if a node is unreachable, and 70 if a node has rejected its files.

See also:
  caddylock help exit-codes  Exit codes`

const deployExample = `
  caddylock deploy --dir cluster
  caddylock deploy --dir cluster lock-a.example.com`

// sshOptions keep a dead machine from delaying the other nodes for minutes.
var sshOptions = []string{"-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"}

// sshFailure is the exit code of ssh itself, as opposed to one of the remote command.
const sshFailure = 255

// mendBackup is the command for sed that corrects the install.sh of release 0.4. With --backup=simple,
// coreutils 9.1 moves the replaced file to the working directory, which fails across file systems.
const mendBackup = "s/--backup=simple/--backup=existing/"

var errUnreachable = errors.New("unreachable")

func newDeploy(sys *cli.System) *cobra.Command {
	var dir string
	cmd := sys.Subcommand("deploy [NODE...] [flags]", "Applies a cluster's files to its nodes", deployHelp, deployExample,
		func(ctx context.Context, args []string) error {
			f, err := openFolder(dir)
			if err != nil {
				return err
			}
			c, err := readCluster(f)
			if err != nil {
				return err
			}
			nodes, err := c.selectNodes(args)
			if err != nil {
				return err
			}
			if err := c.checkDeployable(nodes); err != nil {
				return err
			}
			return c.deploy(ctx, sys, nodes)
		})
	addDirFlag(cmd, &dir)
	return cmd
}

// selectNodes returns the nodes with these hosts or addresses, or all nodes if there are no names.
func (c *cluster) selectNodes(names []string) (nodes []node, err error) {
	if len(names) == 0 {
		return c.nodes, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(c.nodes, func(n node) bool { return strings.EqualFold(name, n.host) || strings.EqualFold(name, n.address()) })
		if i < 0 {
			return nil, cli.UsageErrorf("the cluster has no node %q; choose from %s", name, join(c.nodes, node.address, ", "))
		}
		nodes = append(nodes, c.nodes[i])
	}
	return nodes, nil
}

func (c *cluster) checkDeployable(nodes []node) error {
	if c.inPlace {
		return cli.UsageErrorf("these nodes run from their folders, so reload them instead: %s",
			join(nodes, func(n node) string { return c.serverCommand("reload", n) }, "; "))
	}
	return nil
}

// deploy goes on after a failure, because the change may take someone's access away. Files that do not
// load harm no node, because install.sh puts the previous ones back.
func (c *cluster) deploy(ctx context.Context, sys *cli.System, nodes []node) error {
	var failures []string
	code, advice := cli.ExitUnavailable, "correct that, and deploy again"
	for _, n := range nodes {
		err := c.deployTo(ctx, sys, n)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			continue
		}

		failures = append(failures, fmt.Sprintf("%s (%v)", n.host, err))
		if errors.Is(err, errUnreachable) {
			advice = "correct that and deploy again, or name the nodes and leave out one that is gone for good"
		} else {
			code = cli.ExitOther
		}
	}

	done := fmt.Sprintf("%d of %s", len(nodes)-len(failures), cli.Count(len(nodes), "node", "nodes"))
	if len(failures) > 0 {
		return cli.ExitErrorf(code, "deployed to %s; the old configuration and access rules stay on %s; %s", done, strings.Join(failures, " and "), advice)
	}
	return sys.Print("Deployed to " + done + ".\n")
}

func (c *cluster) deployTo(ctx context.Context, sys *cli.System, n node) error {
	run := func(program string, args ...string) error {
		cmd := exec.CommandContext(ctx, program, slices.Concat(sshOptions, args)...) // #nosec G204 -- parseNode has checked the host
		cmd.Stdin, cmd.Stdout, cmd.Stderr = sys.Stdin, sys.Stdout, sys.Stderr
		err := cmd.Run()
		if cmd.ProcessState.ExitCode() == sshFailure {
			return errUnreachable
		}
		return err
	}

	host := n.host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	// A new name keeps the copy apart from the user's files, and from the rest of an interrupted run.
	remote := "caddylock-" + rand.Text()[:8]
	if err := run("scp", "-r", c.absolute(n.dir()), host+":"+remote); err != nil {
		return fmt.Errorf("scp: %w", err)
	}

	// The copy has secrets, so it goes even after a failure. The login shell may not be a POSIX one.
	script := fmt.Sprintf(`sh -c 'trap "rm -rf %s" EXIT; sed -i %s %[1]s/%[3]s && sudo sh %[1]s/%[3]s'`, remote, mendBackup, installFile)
	if err := run("ssh", "-t", n.host, script); err != nil {
		return fmt.Errorf("%s: %w", installFile, err)
	}
	return nil
}
