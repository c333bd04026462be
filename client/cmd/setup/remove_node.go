package setup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const removeNodeHelp = `Removes a node from the folder that "caddylock init" wrote. The other nodes, the
environment files and Prometheus's targets no longer list it, and its own files are
deleted. A node that runs from its folder keeps that until you have stopped it.

It contacts no machine. Take the steps that it prints in their order, which depends
on the mode. Clients then keep their locks, even if the node is the active one.

The mode stays as it is, so a quorum must keep three nodes. To replace a machine, add
the new one and deploy first. The rest of a pair becomes a single node.`

func newRemoveNode(sys *cli.System) *cobra.Command {
	return newCommand(sys, "remove-node NODE [flags]", "Removes a node from a cluster's files", removeNodeHelp,
		"  caddylock remove-node --dir cluster lock-a.example.com", prepareRemoval)
}

func prepareRemoval(f *folder, args []string) (string, error) {
	named, err := parseNodes(args)
	if err != nil {
		return "", err
	}
	if len(named) > 1 {
		return "", cli.UsageErrorf("expected one node, not %d; remove one after the other", len(named))
	}
	c, err := readCluster(f)
	if err != nil {
		return "", err
	}
	gone := named[0]
	if err := c.checkRemovable(gone); err != nil {
		return "", err
	}

	c.nodes = slices.DeleteFunc(c.nodes, func(n node) bool { return n == gone })
	if len(c.nodes) == 1 {
		err = c.makeSingle()
	} else {
		err = c.updatePeers()
	}
	if err != nil {
		return "", err
	}
	if err := c.updateLists(gone); err != nil {
		return "", err
	}

	if c.inPlace {
		// The node needs its folder until it has stopped. The new settings keep it from starting again.
		c.giveSettings(gone)
	} else {
		for _, name := range []string{mainFile, settingsFile, identityFile, certFile, keyFile, trustFile, secretFile, installFile} {
			c.remove(gone.file(name))
		}
	}
	return fmt.Sprintf("Removed %s from the folder. %s\n\nNext steps, in this order:\n%s", gone.address(), c.sizeText(), c.removalSteps(gone)), nil
}

func (c *cluster) checkRemovable(n node) error {
	switch mode := c.mode(); {
	case !slices.Contains(c.nodes, n):
		return cli.UsageErrorf("the cluster has no node %s; choose from %s", n.address(), join(c.nodes, node.address, ", "))
	case len(c.nodes) == 1:
		return cli.UsageErrorf("%s is the last node; to replace it, first run 'caddylock add-node' and deploy", n.address())
	case modeEffects[mode] == "":
		return fmt.Errorf("the steps depend on the mode, but replication is %q in %s; write quorum, sync or async there", mode, settingsFile)
	case mode == "quorum" && len(c.nodes) <= minQuorum:
		return cli.UsageErrorf("the rest of the quorum would survive no failure, so its nodes would reject the files; first run 'caddylock add-node' and deploy, "+
			"or write 'replication sync' in %s, with which a network partition can give a key two holders", settingsFile)
	}
	return nil
}

// The install.sh of release 0.17 or earlier has the first of these conditions. It takes a node that gives up
// its advertise for another machine.
const (
	otherNodeBefore = `[ "$installed" != "$(address_in .)" ]; then`
	otherNodeNow    = `[ "$installed" != "$(address_in .)" ] && ! grep -qwF "# The only node is $installed" cluster.caddyfile; then`
)

// makeSingle gives the only node the files that init writes for a single one, with the operator's edits.
func (c *cluster) makeSingle() error {
	only := c.nodes[0]
	c.settings = peersLine.ReplaceAllLiteralString(withoutClusterOptions(c.settings), membership(c.nodes, ""))
	c.writeSettings()

	identity, err := c.read(only.file(identityFile))
	if err != nil {
		return err
	}
	c.write(only.file(identityFile), withoutClusterOptions(identity))
	if c.inPlace {
		return nil
	}

	script, err := c.read(only.file(installFile))
	if err != nil {
		return err
	}
	c.write(only.file(installFile), strings.Replace(script, otherNodeBefore, otherNodeNow, 1))
	return nil
}

// withoutClusterOptions deletes the options that only a node with peers has, and their blocks.
func withoutClusterOptions(text string) string {
	options := []string{"advertise", "secret", "peer_tls", "insecure_peers", "replication"}
	var rest strings.Builder
	depth, deleting := 0, false
	for line := range strings.Lines(text) {
		if depth == 0 {
			deleting = slices.ContainsFunc(options, func(name string) bool { return isOption(name)(line) })
		}
		if !deleting {
			rest.WriteString(line)
		}
		for _, word := range wordsOf(line) {
			switch word {
			case "{":
				depth++
			case "}":
				depth--
			}
		}
	}
	return rest.String()
}

// removalSteps says how to take a node out of the running cluster.
//
// A quorum counts the node as a voter until the others have dropped it, so it stops last. In the other
// modes a node that its peers no longer list can become active by itself, so it stops first.
func (c *cluster) removalSteps(gone node) string {
	status := "     caddylock status --envfile " + c.word(operatorEnvFile) + "\n"
	check := c.membershipStep(gone, status)
	inform := fmt.Sprintf("Give the teams their new client.env, and Prometheus the new %s.\n"+
		"   A program that lists none of the remaining nodes must restart with it now.\n", c.path(targetsFile))
	if len(c.nodes) > 1 {
		inform += "   A program that lists only one of them has no failover until it restarts.\n"
	}
	apply := "Tell the remaining nodes:\n" + c.applyCommands("reload", c.nodes)

	stop := "Stop " + gone.address() + " for good. If you cannot reach it, make sure that it stays down:\n     "
	var clean string
	if c.inPlace {
		stop += c.serverCommand("stop", gone) + "\n"
		clean = "Delete its folder, which has its data and the cluster's secret:\n     rm -r " + c.word(gone.dir()) + "\n"
	} else {
		stop += "ssh -t " + gone.host + " sudo systemctl disable --now caddylock\n"
		clean = "On its machine, purge the package caddylock. Then delete /etc/caddylock, which has the\n" +
			"   cluster's secret, and its data in /var/lib/caddylock/caddy/lock.\n"
	}

	// This comes while the old node is still a peer, because nodes copy only from their peers.
	copied := "Repeat this until it no longer says that a node is \"still copying\" the history:\n" +
		"     caddylock history --limit 1 --envfile " + c.word(operatorEnvFile) + "\n"

	steps := []string{check, inform, copied, "Repeat this until it shows each remaining node as in sync or active:\n" + status, stop, apply, clean}
	if c.mode() == "quorum" {
		wait := fmt.Sprintf("Repeat this until it shows \"%d of %[1]d voters\", without the problem voters-differ:\n", len(c.nodes))
		steps = []string{check, inform, copied, apply, wait + status, stop, clean}
	}

	var text strings.Builder
	for i, step := range steps {
		fmt.Fprintf(&text, "%d. %s", i+1, step)
	}
	return text.String()
}

// membershipStep says how to check that the remaining nodes run in one cluster with the removed one.
// A node that has never joined it starts empty and looks healthy, so it would grant held keys again.
func (c *cluster) membershipStep(gone node, status string) string {
	deploy := "deploy"
	if c.inPlace {
		deploy = "reload the nodes that run, start the others"
	}
	return fmt.Sprintf(`Check that the table of nodes lists %s beside %s.
   The old node may be unreachable, but only if it is down:
%s   If this check fails, a deploy may have been skipped, and the next steps could lose locks.
   Then run 'caddylock add-node --dir %s %[1]s',
   and do so for every other node that you have removed since the last deploy. Then
   %[5]s, and remove the node again.
`, gone.address(), join(c.nodes, node.address, " and "), status, quote(c.dir), deploy)
}
