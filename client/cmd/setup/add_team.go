package setup

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const addTeamHelp = `Adds a team to the folder that "caddylock init" wrote. The team gets an access token
in an environment file for its clients, and every node gets its rules.

The team may acquire and query the keys under NAME/, or those of --keys.`

const addTeamExample = `
  caddylock add-team --dir cluster billing
  caddylock add-team search --keys 'search/*' --keys catalog`

func newAddTeam(sys *cli.System) *cobra.Command {
	var keys []string
	cmd := newCommand(sys, "add-team NAME [flags]", "Adds a team to a cluster's files", addTeamHelp, addTeamExample,
		func(f *folder, args []string) (string, error) {
			if len(args) != 1 {
				return "", cli.UsageErrorf("expected the team's name, not %s", cli.Count(len(args), "argument", "arguments"))
			}
			return prepareTeam(f, newTeam(args[0], keys))
		})
	cmd.Flags().StringArrayVar(&keys, "keys", nil, "a key, or a `pattern` that ends in *; may be repeated (default NAME/*)")
	return cmd
}

func prepareTeam(f *folder, t team) (string, error) {
	c, err := readCluster(f)
	if err != nil {
		return "", err
	}
	if err := c.addTeam(t); err != nil {
		return "", err
	}

	var overlap string
	if unlimitedDefault.MatchString(c.settings) && t.name != "default" {
		overlap = "The team default may lock these keys too. To prevent that, narrow its rules in " + settingsFile + ".\n"
	}
	return fmt.Sprintf(`Added the team %s, which may lock %s
%s
Next steps:
1. Apply the rules to each node:
%s2. Give the team the file %s. It connects with --envfile client.env.
   %s
`, t.name, strings.Join(t.keys, " "), overlap, c.applyCommands("reload", c.nodes), c.path(t.envFile()), c.loginText(t)), nil
}

// loginText says how a team opens the status page.
func (c *cluster) loginText(t team) string {
	page := c.nodes[0].url()
	for line := range strings.Lines(c.settings) {
		if isOption("user")(line) && slices.Contains(wordsOf(line)[1:], t.name) {
			return fmt.Sprintf("It cannot log in at %s, because an operator has the login %s.", page, t.name)
		}
	}
	if site, err := c.read(c.nodes[0].file(mainFile)); err == nil && lacksTeamLogin(site) {
		return fmt.Sprintf("To let it log in at %s, run 'caddylock upgrade-folder'.", page)
	}
	return fmt.Sprintf("It opens %s as %s, with its LOCK_ACCESS_TOKEN as the password.", page, t.name)
}

// team is a client of the access rules.
type team struct {
	name string
	// keys are the patterns that it may lock.
	keys []string
}

func newTeam(name string, keys []string) team {
	if len(keys) == 0 {
		keys = []string{name + "/*"}
	}
	return team{name, keys}
}

func (t team) dir() string       { return "teams/" + t.name }
func (t team) envFile() string   { return t.dir() + "/client.env" }
func (t team) trustFile() string { return t.dir() + "/" + trustFile }

// tokenStart begins the line of client.env that has the access token.
const tokenStart = "LOCK_ACCESS_TOKEN=" // #nosec G101 -- it names a variable

const maxTeamName = 64

// keyPattern matches the patterns that need no quotes in a Caddyfile.
const keyPattern = `^([\pL\pN_./:@=+-]+\*?|\*)$`

var (
	teamName    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	accessBlock = regexp.MustCompile(`(?m)^[ \t]*access[ \t]+\{.*\n`)
	// unlimitedDefault matches the team that init adds without --team, while it may lock every key.
	unlimitedDefault = regexp.MustCompile(`client default \{[^}]*allow acquire \*\s`)
)

func (t team) check() error {
	if len(t.name) > maxTeamName || !teamName.MatchString(t.name) {
		return cli.UsageErrorf("%q is no name for a team; use up to 64 ASCII letters, digits, dots, hyphens and underscores", t.name)
	}
	if t.name == "anonymous" {
		return cli.UsageErrorf(`"anonymous" stands for clients without a team; choose another name`)
	}
	for _, key := range t.keys {
		if !regexp.MustCompile(keyPattern).MatchString(key) {
			return cli.UsageErrorf("--keys is %q; write one key of letters, digits and _./:@=+- with an optional * at its end, or edit the rules in %s", key, settingsFile)
		}
	}
	return nil
}

// addTeam writes a team's folder, and adds its rules to the settings.
func (c *cluster) addTeam(t team) error {
	if err := t.check(); err != nil {
		return err
	}
	// Some file systems ignore the case of the folder's name.
	if regexp.MustCompile(`(?im)^\s*client\s+"?` + regexp.QuoteMeta(t.name) + `"?\s`).MatchString(c.settings) {
		return cli.UsageErrorf("the cluster already has the team %s", t.name)
	}
	block := accessBlock.FindStringIndex(c.settings)
	if block == nil {
		return fmt.Errorf("%s has no access block to add the team to", c.path(c.nodes[0].file(settingsFile)))
	}

	token := rand.Text()
	rules := fmt.Sprintf("\tclient %s {\n\t\ttoken_sha256 %x\n\t\tallow acquire %s\n\t\tallow query %[3]s\n\t}\n",
		t.name, sha256.Sum256([]byte(token)), strings.Join(t.keys, " "))
	c.settings = c.settings[:block[1]] + rules + c.settings[block[1]:]
	c.writeSettings()
	return c.writeTeamFolder(t, token)
}

func (c *cluster) writeTeamFolder(t team, token string) error {
	trusted, err := c.read(c.nodes[0].file(trustFile))
	if err != nil {
		return err
	}
	if present, _ := os.ReadFile(c.path(t.trustFile())); string(present) != trusted {
		c.write(t.trustFile(), trusted)
	}

	// The file has neither comments nor "export", so that shells, systemd and Docker all read it.
	lines := []string{c.addressesLine(), tokenStart + token, "LOCK_TLS_CA=" + quote(c.absolute(t.trustFile())), c.pagesLine(), caDataLine(trusted)}
	c.write(t.envFile(), strings.Join(lines, "\n")+"\n")
	return nil
}
