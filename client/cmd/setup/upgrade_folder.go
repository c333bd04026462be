package setup

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/packaging"
)

const upgradeFolderHelp = `Gives the folder of an earlier "caddylock init" the layout, the scripts, the alert
rules and the site of this release. Upgrade the nodes first.

It also copies each team's ca.pem into its client.env, so run it after a change of CA.

Secrets, logins, options and access rules stay as they are. Each file that changes is
kept in the subfolder previous. A site that you must upgrade by hand is named.`

func newUpgradeFolder(sys *cli.System) *cobra.Command {
	return newCommand(sys, "upgrade-folder [flags]", "Upgrades a cluster's files to this release", upgradeFolderHelp,
		"  caddylock upgrade-folder --dir cluster", prepareUpgrade)
}

func prepareUpgrade(f *folder, args []string) (string, error) {
	if len(args) > 0 {
		return "", cli.UsageErrorf("unexpected argument %q; name the cluster's folder with --dir", args[0])
	}
	c, err := readCluster(f)
	if err != nil {
		return "", err
	}

	to := func(text string) func(string) string { return func(string) string { return text } }
	for pattern, upgrade := range map[string]func(old string) string{
		"nodes/*/" + mainFile:       withCurrentSite,
		"nodes/*/" + installFile:    to(template("install-node.sh")),
		"prometheus/" + installFile: to(template("install-prometheus.sh")),
		alertsFile:                  to(packaging.PrometheusAlerts),
		team{name: "*"}.envFile():   withVariable(pagesStart, c.pagesLine()),
		operatorEnvFile:             withVariable(addressesStart, c.addressesLine()),
	} {
		for _, name := range c.glob(pattern) {
			old, err := c.read(name)
			if err != nil {
				return "", err
			}
			if text := upgrade(old); text != old {
				c.write(name, text)
			}
		}
	}
	hasNewCA, err := c.updateCAData(true)
	if err != nil {
		return "", err
	}

	changed := slices.Sorted(maps.Keys(c.changed))
	onlyAlerts := c.sharesSettings && slices.Equal(changed, []string{alertsFile})

	var report string
	previous := "previous/" + time.Now().UTC().Format("2006-01-02-150405") + "/"
	for _, name := range changed {
		c.write(previous+name, c.seen[name])
		report += "Upgraded " + c.path(name) + "\n"
	}
	if !c.sharesSettings {
		c.sharesSettings = true
		c.writeSettings()
		report += "The options and access rules are now in " + c.path(settingsFile) + ". Edit only that file.\n"
	}

	advice, err := c.editedSitesText()
	if report == "" {
		return "Changed nothing.\n" + advice, err
	}
	if onlyAlerts && advice == "" {
		return report + "\nNext steps:\n1. Give Prometheus the new files in " + c.path("prometheus") + ".\n", err
	}
	report = fmt.Sprintf(`%s%s
Next steps:
1. Apply the files to each node:
%s2. Give the teams their new client.env, and Prometheus the new files in %s.
`, report, advice, c.applyCommands("reload", c.nodes), c.path("prometheus"))
	if hasNewCA {
		report += "3. Have the teams restart their running programs, which read the CAs in client.env only once.\n" +
			"   Do so before a node gets a certificate from a new CA, or they lose their locks when they reconnect.\n"
	}
	return report, err
}

// withVariable returns a function that adds a line to an environment file, unless that has one with this start.
func withVariable(start, line string) func(string) string {
	return func(text string) string {
		if strings.Contains(text, start) {
			return text
		}
		return strings.TrimSuffix(text, "\n") + "\n" + line + "\n"
	}
}

// lineBreak matches the end of a line with the white space around it, which editors and Git may change.
const lineBreak = `\s*\n\s*`

// compileLines compiles a pattern in which each line break and its indentation stand for any [lineBreak].
func compileLines(pattern string) *regexp.Regexp {
	return regexp.MustCompile(regexp.MustCompile(lineBreak).ReplaceAllLiteralString(pattern, lineBreak))
}

// firstSite matches the site of release 0.4, with any logins. A site with further directives does not
// match, because the login would no longer protect them.
var firstSite = `(?m)^(https://.* \{(?:
	bind .*\S)?)
	basic_auth \{((?:
		[^\s}].*)+)
	\}(?:
	#.*)*` + regexp.QuoteMeta(`
	@metrics {
		path /metrics
		vars {http.auth.user.id} admin prometheus
	}
	handle @metrics {
		metrics
	}
	lock_status {
		force_release
		handoff
	}
}`)

// bearerMatcher is the line by which releases 0.5 and 0.6 recognize a team. Any visitor could send that
// header, so replacing the line opens nothing, even in an edited site.
var bearerMatcher = regexp.QuoteMeta(`@team header_regexp Authorization (?i)^bearer\s`) + `(\s*\n)`

func withCurrentSite(text string) string {
	text = regexp.MustCompile(bearerMatcher).ReplaceAllString(text, "@team lock_client$1")
	pattern := compileLines(firstSite)
	return pattern.ReplaceAllStringFunc(text, func(site string) string {
		parts := pattern.FindStringSubmatch(site)
		logins := regexp.MustCompile(lineBreak).Split(strings.TrimSpace(parts[2]), -1)
		body := "\n" + siteDirectives(logins...) + "}"
		if strings.Contains(site, "\r\n") {
			body = strings.ReplaceAll(body, "\n", "\r\n")
		}
		return parts[1] + body
	})
}

// lacksTeamLogin reports whether a Caddyfile has a status page at which teams cannot log in.
func lacksTeamLogin(text string) bool {
	lines := strings.Split(text, "\n")
	return slices.ContainsFunc(lines, isOption("lock_status")) && !strings.Contains(text, "lock_client")
}

// editedSitesText says how to upgrade the sites that withCurrentSite has left alone.
func (c *cluster) editedSitesText() (string, error) {
	var edited []string
	for _, n := range c.nodes {
		text, err := c.read(n.file(mainFile))
		if err != nil {
			return "", err
		}
		if lacksTeamLogin(text) {
			edited = append(edited, c.path(n.file(mainFile)))
		}
	}
	if edited == nil {
		return "", nil
	}
	return fmt.Sprintf("\nYou have edited the site in %s.\nTo serve the teams, give it these directives, with your own handlers in the last block:\n\n%s",
		strings.Join(edited, ", "), siteDirectives("YOUR LOGINS")), nil
}
