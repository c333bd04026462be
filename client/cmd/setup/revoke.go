package setup

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const removeTeamHelp = `Removes a team's rules and files from the folder that "caddylock init" wrote.

Once the nodes have the rules, they deny the team's requests, also on open
connections. Its locks last until their leases end, unless you force-release them.`

const replaceTokenHelp = `Gives a team a new access token in the folder that "caddylock init" wrote, and
removes all its other tokens. Use it when a token has leaked. The team's rights stay.

Once the nodes have the rules, they deny the old token, also on open connections. So
the team's programs can neither acquire nor renew until they have the new client.env.`

func newRemoveTeam(sys *cli.System) *cobra.Command {
	return newCommand(sys, "remove-team NAME [flags]", "Removes a team from a cluster's files", removeTeamHelp,
		"  caddylock remove-team --dir cluster billing", changeTeam(removeTeam))
}

func newReplaceToken(sys *cli.System) *cobra.Command {
	return newCommand(sys, "replace-token NAME [flags]", "Replaces a team's access token in a cluster's files", replaceTokenHelp,
		"  caddylock replace-token --dir cluster billing", changeTeam(replaceToken))
}

// changeTeam returns a change of the existing team that the only argument names.
func changeTeam(apply func(*cluster, team, *clientBlock) (report string, err error)) change {
	return func(f *folder, args []string) (string, error) {
		if len(args) != 1 {
			return "", cli.UsageErrorf("expected the team's name, not %s", cli.Count(len(args), "argument", "arguments"))
		}
		t := team{name: args[0]}
		if err := t.check(); err != nil {
			return "", err
		}
		c, err := readCluster(f)
		if err != nil {
			return "", err
		}
		block, err := findClient(c.settings, t.name)
		if err != nil {
			return "", err
		}
		return apply(c, t, block)
	}
}

func removeTeam(c *cluster, t team, block *clientBlock) (string, error) {
	block.lines = nil
	c.settings = block.settings()
	c.writeSettings()
	c.remove(t.envFile(), t.trustFile())

	return fmt.Sprintf("Removed the team %s from the folder. Its token works until you apply the rules:\n%s",
		t.name, c.applyCommands("reload", c.nodes)), nil
}

var tokenLine = regexp.MustCompile(`(?m)^((?:export )?` + tokenStart + `)[^\r\n]*`)

func replaceToken(c *cluster, t team, block *clientBlock) (string, error) {
	if slices.ContainsFunc(block.lines, isOption("import")) {
		return "", fmt.Errorf("the block of %s in %s imports lines that may have a token; write them into the block first", t.name, settingsFile)
	}

	token := rand.Text()
	block.lines = slices.DeleteFunc(block.lines, isOption("token_sha256"))
	block.lines = slices.Insert(block.lines, 1, fmt.Sprintf("\t\ttoken_sha256 %x\n", sha256.Sum256([]byte(token))))
	c.settings = block.settings()
	c.writeSettings()
	if err := c.writeToken(t, token); err != nil {
		return "", err
	}

	return fmt.Sprintf(`The team %s has a new token. The old one works until you apply the rules.

Next steps:
1. Apply the rules to each node:
%s2. Give the team %s, and restart its programs with it.
`, t.name, c.applyCommands("reload", c.nodes), c.path(t.envFile())), nil
}

// writeToken puts a token into the team's file. It writes that file again if the operator has given it away.
func (c *cluster) writeToken(t team, token string) error {
	if !c.has(t.envFile()) {
		return c.writeTeamFolder(t, token)
	}
	text, err := c.read(t.envFile())
	if err != nil {
		return err
	}
	if !tokenLine.MatchString(text) {
		return fmt.Errorf("%s has no line with %q; restore that line, or move the file away", c.path(t.envFile()), tokenStart)
	}
	c.write(t.envFile(), tokenLine.ReplaceAllString(text, "${1}"+token))
	return nil
}
