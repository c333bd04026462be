package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
)

var (
	// invocation matches one of our programs and its arguments. The word caddylock also names a
	// user, a service and a container, so it counts only where a shell or cron expects a command.
	invocation = regexp.MustCompile(`(?m)(?:(?:^|[\s/('])(caddy) +(lock\b[^\n|;&)'#<>]*))|` +
		`(?:^|[(|;&$*']|sudo| --)[ \t]*(?:\w+=\S+ +)*(?:\./|\S*bin/)?` +
		`(caddy|caddylock|caddylock-server) +([a-z-][^\n|;&)'#<>]*)`)
	subcommand = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagName   = regexp.MustCompile(`^\[?(?:--([a-z][a-z-]*)|-([a-z])$)`)
)

func TestCommandsAndFlagsExist(t *testing.T) {
	found := 0
	for _, page := range markdownFiles(t, repository) {
		for _, words := range invocations(readFile(t, repository, page)) {
			found++
			if err := checkInvocation(words); err != nil {
				t.Errorf("%s: %s: %v", page, strings.Join(words, " "), err)
			}
		}
	}
	if found == 0 {
		t.Error("found no commands in the manual")
	}
}

func TestWrongCommandsAreFound(t *testing.T) {
	for _, text := range []string{
		"`caddy lock stats`",
		"`sudo caddylock status --wach`",
		"`caddylock reload`",
		"`caddylock-server status`",
		"`./caddy reload -z`",
		"`docker exec caddylock caddy lock pong`",
		"```\n* * * * * LOCK_ADDR=a /usr/bin/caddylock run k --tri -- true\n```",
		"```\ntoken=$(caddy lock acquire k \\\n\t--leese=1m)\n```",
	} {
		if found := invocations(text); len(found) != 1 || checkInvocation(found[0]) == nil {
			t.Errorf("got %q from %q, want one wrong command", found, text)
		}
	}
}

// invocations returns the words of each command in a page's code that runs one of our programs.
func invocations(page string) (all [][]string) {
	spans := codeSpan.FindAllString(codeBlock.ReplaceAllString(page, ""), -1)
	code := strings.Join(append(codeBlock.FindAllString(page, -1), spans...), "\n")
	code = strings.NewReplacer("\\\n", " ", "`", "\n").Replace(code)
	for _, match := range invocation.FindAllStringSubmatch(code, -1) {
		all = append(all, strings.Fields(strings.Join(match[1:], " ")))
	}
	return all
}

// checkInvocation checks the subcommand and the names of the flags. Values can be placeholders.
func checkInvocation(words []string) error {
	if end := slices.Index(words, "--"); end >= 0 {
		words = words[:end]
	}
	command, args, err := commandTree(words[0]).Find(words[1:])
	if err != nil {
		return err
	}
	if command.HasSubCommands() && len(args) > 0 && subcommand.MatchString(args[0]) {
		return fmt.Errorf("unknown command %q", args[0])
	}
	command.InitDefaultHelpFlag()
	command.InitDefaultVersionFlag()
	for _, arg := range args {
		name := flagName.FindStringSubmatch(arg)
		if name != nil && command.Flag(name[1]) == nil && command.Flags().ShorthandLookup(name[2]) == nil {
			return fmt.Errorf("unknown flag %s", arg)
		}
	}
	return nil
}

// commandTree returns a program's commands.
func commandTree(program string) *cobra.Command {
	root := &cobra.Command{Use: program, Version: "any"}
	if program == "caddylock" {
		root = commands.NewProgram(cli.NewSystem(program), "")
	} else {
		for name, registered := range caddycmd.Commands() {
			command := &cobra.Command{Use: name}
			if registered.CobraFunc != nil {
				registered.CobraFunc(command)
			}
			root.AddCommand(command)
		}
	}
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	return root
}
