package setup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const addNodeHelp = `Adds nodes to the folder that "caddylock init" wrote. Each gets a folder with its own
certificate and the first node's Caddyfile. The other nodes, the environment files and
Prometheus's targets list it.

The mode stays as it is. A single node that gets peers has the mode that init would
choose for them.`

const addNodeExample = `
  caddylock add-node --dir cluster lock-d.example.com lock-e.example.com`

func newAddNode(sys *cli.System) *cobra.Command {
	var validity time.Duration
	cmd := newCommand(sys, "add-node NODE... [flags]", "Adds nodes to a cluster's files", addNodeHelp, addNodeExample,
		func(f *folder, args []string) (string, error) { return prepareNodes(f, args, validity) })
	addValidityFlag(cmd, &validity)
	return cmd
}

func prepareNodes(f *folder, args []string, validity time.Duration) (string, error) {
	added, err := parseNodes(args)
	if err != nil {
		return "", err
	}
	c, err := readCluster(f)
	if err != nil {
		return "", err
	}
	ca, err := readAuthority(f)
	if err != nil {
		return "", err
	}

	old := c.nodes
	c.nodes = slices.Concat(old, added)
	if err := checkNodes(c.nodes); err != nil {
		return "", err
	}
	start := "Install caddylock on the new nodes, and start them"
	for _, n := range added {
		if c.inPlace && c.has(n.file(identityFile)) {
			// remove-node has left this folder, and the node may still run from it.
			start = "Start the added nodes. For one that still runs, write reload in place of start"
			continue
		}
		if err := c.copyFirstNode(n, ca); err != nil {
			return "", err
		}
		if err := c.writeIdentity(n, ca, validity); err != nil {
			return "", err
		}
	}
	if err := c.updatePeers(); err != nil {
		return "", err
	}
	if err := c.updateLists(); err != nil {
		return "", err
	}

	tell := "Tell the running nodes"
	if len(old) > 1 {
		tell += ". Leave out a node that is gone for good"
	}
	return fmt.Sprintf(`Added %s. %s

Next steps, in this order:
1. %s:
%s2. %s:
%s3. Give the teams their new client.env, and Prometheus the new %s.
`, join(added, node.address, " and "), c.sizeText(), tell, c.applyCommands("reload", old), start, c.applyCommands("start", added), c.path(targetsFile)), nil
}

// copyFirstNode gives a new node the files that all nodes share, with the operator's edits.
func (c *cluster) copyFirstNode(n node, ca *authority) error {
	if err := c.checkAbsent(n.dir()); err != nil {
		return err
	}
	first := c.nodes[0]
	if err := c.checkTrusts(first, ca); err != nil {
		return err
	}

	names := []string{trustFile, secretFile}
	if !c.inPlace {
		names = append(names, installFile)
	}
	for _, name := range names {
		text, err := c.read(first.file(name))
		if err != nil {
			return err
		}
		c.write(n.file(name), text)
	}

	text, err := c.read(first.file(mainFile))
	if err != nil {
		return err
	}
	from, to := c.listenersOf(first), c.listenersOf(n)
	oldnew := []string{from.admin, to.admin, from.site, to.site, from.lock + " {", to.lock + " {"}
	for pair := range slices.Chunk(oldnew, 2) {
		if pair[0] != pair[1] && !strings.Contains(text, pair[0]) {
			return fmt.Errorf("cannot adapt %s to %s, because it no longer has %q", c.path(first.file(mainFile)), n.address(), pair[0])
		}
	}
	c.write(n.file(mainFile), strings.NewReplacer(oldnew...).Replace(text))
	return nil
}

// updatePeers lists the current nodes in the settings.
func (c *cluster) updatePeers() error {
	c.settings = peersLine.ReplaceAllLiteralString(c.settings, "peers "+join(c.nodes, node.address, " "))
	if singleLine.MatchString(c.settings) {
		first := c.nodes[0]
		text, err := c.read(first.file(identityFile))
		if err != nil {
			return err
		}
		c.write(first.file(identityFile), strings.TrimSpace(text)+"\n"+c.peerOptions(first))
		c.settings = singleLine.ReplaceAllLiteralString(c.settings, membership(c.nodes, defaultMode(len(c.nodes))))
	}
	c.writeSettings()
	return nil
}
