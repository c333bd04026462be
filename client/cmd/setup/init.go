package setup

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/bcrypt"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/packaging"
)

const initHelp = `Writes the files of a cluster with TLS, access rules, a login for the status page
and alerts for Prometheus, and prints the next steps. It contacts no machine and
overwrites nothing. Only you can read the files.

A NODE is the name or IP address that clients dial, with an optional port (7301).
Its status page takes the port 10 above. The first node is normally the active one.

Three or more nodes get the mode quorum, and two get sync.

Without --team, there is one team, "default", which may lock every key.

To sign with your own CA, first put ca.pem and ca-key.pem into the subfolder ca.`

const initExample = `
  caddylock init --dir cluster lock-a.example.com lock-b.example.com lock-c.example.com
  caddylock init --team billing --team search --replication async 10.0.0.1 10.0.0.2
  caddylock init --dir trial localhost:7301 localhost:7302 localhost:7303`

const (
	operatorEnvFile      = "operator/operator.env"
	operatorPasswordFile = "operator/password" // #nosec G101 -- it names a file
	// scrapeDir has the files that prometheus.yml names.
	scrapeDir   = "prometheus/caddylock/"
	targetsFile = scrapeDir + "targets.yml"
	alertsFile  = scrapeDir + "alerts.yml"
)

type initCommand struct {
	mode     string
	teams    []string
	validity time.Duration
	inPlace  bool
}

func newInit(sys *cli.System) *cobra.Command {
	i := new(initCommand)
	cmd := newCommand(sys, "init NODE... [flags]", "Writes the files of a secure cluster", initHelp, initExample, i.prepare)
	flags := cmd.Flags()
	flags.StringVar(&i.mode, "replication", "", "the `mode`: quorum, sync or async (default by the number of nodes)")
	cli.WarnIfEmpty(cmd, "replication")
	flags.StringArrayVar(&i.teams, "team", nil, "add a team that may lock the keys under `name`/; may be repeated")
	addValidityFlag(cmd, &i.validity)
	flags.BoolVar(&i.inPlace, "in-place", false, "run the nodes from their folders, not as the packaged service; loopback addresses imply it")
	return cmd
}

func (i *initCommand) prepare(f *folder, args []string) (string, error) {
	nodes, err := parseNodes(args)
	if err != nil {
		return "", err
	}
	if err := cmp.Or(checkNodes(nodes), checkMode(i.mode, len(nodes)), f.checkAbsent("nodes")); err != nil {
		return "", err
	}
	if err := createAuthority(f); err != nil {
		return "", err
	}
	ca, err := readAuthority(f)
	if err != nil {
		return "", err
	}

	c := &cluster{
		folder:         f,
		nodes:          nodes,
		settings:       template("cluster.caddyfile.in", "<peers>", membership(nodes, cmp.Or(i.mode, defaultMode(len(nodes))))),
		sharesSettings: true,
		inPlace:        i.inPlace || nodes[0].isLoopback(),
	}
	if err := i.writeNodes(c, ca); err != nil {
		return "", err
	}
	writeOperator(c, ca)
	writePrometheus(c, ca)

	teams := i.firstTeams()
	for _, t := range teams {
		if err := c.addTeam(t); err != nil {
			return "", err
		}
	}
	return contentsText(c) + modeText(i.mode, len(nodes)) + ca.endText(i.validity) + nextSteps(c, teams[0]), nil
}

func (i *initCommand) firstTeams() (teams []team) {
	if len(i.teams) == 0 {
		return []team{{name: "default", keys: []string{"*"}}}
	}
	for _, name := range i.teams {
		teams = append(teams, newTeam(name, nil))
	}
	return teams
}

func (i *initCommand) writeNodes(c *cluster, ca *authority) error {
	adminHash, err := createPassword(c.folder, operatorPasswordFile)
	if err != nil {
		return err
	}
	prometheusHash, err := createPassword(c.folder, scrapeDir+"password")
	if err != nil {
		return err
	}
	directives := siteDirectives("admin "+adminHash, "prometheus "+prometheusHash)
	secret := rand.Text()

	for _, n := range c.nodes {
		l := c.listenersOf(n)
		c.write(n.file(mainFile), template("Caddyfile.in",
			"<admin>", l.admin, "<listener>", l.lock, "<site>", l.site, "<directives>", directives))
		c.write(n.file(trustFile), ca.text)
		c.write(n.file(secretFile), secret+"\n")
		if !c.inPlace {
			c.write(n.file(installFile), template("install-node.sh"))
		}
		if err := c.writeIdentity(n, ca, i.validity); err != nil {
			return err
		}
	}
	return nil
}

// siteDirectives returns the body of a node's site. Each login is a line of basic_auth.
func siteDirectives(logins ...string) string {
	return template("site.caddyfile.in", "<logins>", strings.Join(logins, "\n\t\t\t"))
}

// createPassword writes a new password, and returns its hash for basic_auth. The password has 130
// random bits, so a slow hash would only take time from the node.
func createPassword(f *folder, name string) (string, error) {
	password := rand.Text()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		return "", fmt.Errorf("hashing a password: %w", err)
	}
	f.write(name, password+"\n")
	return string(hash), nil
}

func writeOperator(c *cluster, ca *authority) {
	const trusted = "operator/" + trustFile
	c.write(trusted, ca.text)
	c.write(operatorEnvFile, fmt.Sprintf("%s\nLOCK_STATUS_USER=admin\nLOCK_STATUS_PASSWORD_FILE=%s\nLOCK_TLS_CA=%s\n%s\n",
		c.pagesLine(), quote(c.absolute(operatorPasswordFile)), quote(c.absolute(trusted)), c.addressesLine()))
}

func writePrometheus(c *cluster, ca *authority) {
	c.write("prometheus/prometheus.yml", template("prometheus.yml"))
	c.write("prometheus/"+installFile, template("install-prometheus.sh"))
	c.write(alertsFile, packaging.PrometheusAlerts)
	c.write(scrapeDir+trustFile, ca.text)
	c.write(targetsFile, c.targetsLine()+"\n")
}

func contentsText(c *cluster) string {
	return fmt.Sprintf(`Wrote the folder %s. Back it up, and keep it secret.
  cluster.caddyfile  the options and the access rules
  nodes/             each node's Caddyfile, certificate and secret
  teams/             each team's environment file for its clients
  operator/          your login for the status page and the operator commands
  prometheus/        the scrape configuration and the alert rules
  ca/                the CA, whose key belongs on no node

Nodes: %s
`, c.dir, join(c.nodes, node.address, " "))
}

func nextSteps(c *cluster, first team) string {
	start := "Install the package caddylock on each node, and then deploy:"
	watch := "On the machine with Prometheus, install the alerts, and add the lines that this prints:\n     sudo sh " + c.word("prometheus/"+installFile)
	if c.inPlace {
		start = "Start the nodes (the packages call the program caddylock-server):"
		watch = "Watch it with Prometheus:\n     prometheus --config.file " + c.word("prometheus/prometheus.yml")
	}
	return fmt.Sprintf(`
Next steps:
1. %s
%s2. Check the cluster, and take a lock:
     caddylock status --envfile %s
     caddylock run --envfile %s %s -- echo locked
3. Open %s as admin, with the password in %s.
4. %s
`, start, c.applyCommands("start", c.nodes), c.word(operatorEnvFile), c.word(first.envFile()),
		strings.Replace(first.keys[0], "*", "hello", 1), c.nodes[0].url(), c.path(operatorPasswordFile), watch)
}
