package setup

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const removeTeamHelp = `Removes a team's rules and files from the folder that "caddylock init" wrote.

Once the nodes have the rules, they deny the team's requests, also on open
connections. Its locks last until their leases end, unless you force-release them.

The jobs that it has declared with --monitor then raise no more alerts.
The command lists the team's monitor and quota lines, which you can delete or give to another.`

const replaceTokenHelp = `Gives a team a new access token in the folder that "caddylock init" wrote, and
removes all its other tokens. Use it when a token has leaked. The team's rights stay.
If all old tokens have a date after "until", the new one gets the latest of them.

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

	report := fmt.Sprintf("Removed the team %s from the folder.\n\n", t.name)
	if lines := remainingLines(c.settings, t); lines != "" {
		report += fmt.Sprintf("These lines of %s still name it. Delete what no other team needs, or its jobs raise alerts:\n%s\n", settingsFile, lines)
	}
	return report + "Its token works until you apply the rules:\n" + c.applyCommands("reload", c.nodes), nil
}

// remainingLines lists the monitors of a team's keys and the quotas with its name. They are not removed,
// because another team may take a job over, or share the quota.
func remainingLines(settings string, t team) (list string) {
	isName := func(word string) bool { return unquote(word) == t.name }
	isKey := func(word string) bool { return strings.HasPrefix(unquote(word), t.name+"/") }
	for i, line := range strings.Split(settings, "\n") {
		isMonitor := isOption("monitor")(line) && slices.ContainsFunc(wordsOf(line)[1:], isKey)
		isQuota := isOption("quota")(line) && slices.ContainsFunc(wordsOf(line)[1:], isName)
		if isMonitor || isQuota {
			list += fmt.Sprintf("%6d: %s\n", i+1, strings.TrimSpace(line))
		}
	}
	return list
}

var tokenLine = regexp.MustCompile(`(?m)^((?:export )?` + tokenStart + `)[^\r\n]*`)

func replaceToken(c *cluster, t team, block *clientBlock) (string, error) {
	if slices.ContainsFunc(block.lines, isOption("import")) {
		return "", fmt.Errorf("the block of %s in %s imports lines that may have a token; write them into the block first", t.name, settingsFile)
	}

	end, err := lastEnd(block)
	if err != nil {
		return "", err
	}
	var until, note string
	if end != "" {
		until = " until " + end
		note = fmt.Sprintf("The new token is valid%s, as the old one was. You can change that in %s.\n", until, settingsFile)
	}
	if at, err := input.End(unquote(end)); err == nil && at.Before(time.Now()) {
		note += "That date has passed, so the nodes deny the new token until you change it.\n"
	}

	token := rand.Text()
	block.lines = slices.DeleteFunc(block.lines, isOption("token_sha256"))
	block.lines = slices.Insert(block.lines, 1, fmt.Sprintf("\t\ttoken_sha256 %x%s\n", sha256.Sum256([]byte(token)), until))
	c.settings = block.settings()
	c.writeSettings()
	if err := c.writeToken(t, token); err != nil {
		return "", err
	}

	return fmt.Sprintf(`The team %s has a new token. The old one works until you apply the rules.
%s
Next steps:
1. Apply the rules to each node:
%s2. Give the team %s, and restart its programs with it.
`, t.name, note, c.applyCommands("reload", c.nodes), c.path(t.envFile())), nil
}

// lastEnd returns the latest date of a client's tokens, as it is written. It returns "" if the client
// has no token, or one without an end.
func lastEnd(block *clientBlock) (string, error) {
	var dates []string
	for _, line := range block.lines {
		if !isOption("token_sha256")(line) {
			continue
		}
		words := wordsOf(line)
		at := slices.IndexFunc(words[:len(words)-1], isOption("until"))
		if at < 0 {
			return "", nil
		}
		dates = append(dates, words[at+1])
	}

	var last string
	for _, date := range dates {
		if last == "" || date == last {
			last = date
			continue
		}
		lastTime, lastErr := input.End(unquote(last))
		dateTime, dateErr := input.End(unquote(date))
		if lastErr != nil || dateErr != nil {
			return "", fmt.Errorf("cannot tell whether %s or %s is later; leave the team one token_sha256 in %s, with the date for the new token", last, date, settingsFile)
		}
		if dateTime.After(lastTime) {
			last = date
		}
	}
	return last, nil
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
