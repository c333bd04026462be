// Manual writes the man pages of the caddylock command, from its help texts:
//
//	go run ./packaging/manual DIR
//
// The variable SOURCE_DATE_EPOCH sets their date.
package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: manual DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
}

func write(dir string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	root := commands.NewProgram(cli.NewSystem("caddylock"), "")
	convert(root)
	root.Long += overview(root)
	return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "caddylock", Manual: "caddylock manual"}, dir)
}

// convert turns the help of cmd and its subcommands into Markdown, which the generator expects.
func convert(cmd *cobra.Command) {
	cmd.DisableAutoGenTag = true
	cmd.Long = markdown(cmd.Long)
	for _, sub := range cmd.Commands() {
		convert(sub)
	}
}

// overview returns the sections of the main page, which are the commands and the converted help topics.
func overview(root *cobra.Command) string {
	commands, topics := "\n\n# COMMANDS\n\n", ""
	for _, cmd := range root.Commands() {
		if cmd.IsAdditionalHelpTopicCommand() {
			topics += "# " + strings.ToUpper(strings.ReplaceAll(cmd.Name(), "-", " ")) + "\n\n" + cmd.Long + "\n\n"
		} else {
			commands += definition(cmd.Name(), cmd.Short)
		}
	}
	return commands + topics
}

func definition(term, meaning string) string {
	return "**" + escaper.Replace(term) + "**\n: " + escaper.Replace(meaning) + "\n\n"
}

// tableRow matches a term and its meaning.
var tableRow = regexp.MustCompile(`^  (\S.*?)  +(.*)$`)

var escaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`, "`", "\\`")

// markdown escapes plain text. It turns a table into definitions, which man wraps. Other indented lines
// are examples, and keep their layout.
func markdown(text string) string {
	var out strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		switch row := tableRow.FindStringSubmatch(line); {
		case row != nil:
			out.WriteString("\n" + definition(row[1], row[2]))
		case strings.HasPrefix(line, " "), strings.HasPrefix(line, "\t"):
			out.WriteString("\n```\n" + line + "\n```\n")
		default:
			out.WriteString(escaper.Replace(line) + "\n")
		}
	}
	return strings.ReplaceAll(out.String(), "```\n\n```\n", "")
}
