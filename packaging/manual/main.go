// Manual writes the man pages of the caddylock command, from its help texts:
//
//	go run ./packaging/manual DIR
//
// The variable SOURCE_DATE_EPOCH sets their date.
package main

import (
	"fmt"
	"os"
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

var escaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`, "`", "\\`")

// markdown escapes plain text. A paragraph with indented lines is a table or an example, and keeps
// its layout.
func markdown(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, paragraph := range paragraphs {
		if strings.Contains("\n"+paragraph, "\n ") {
			paragraphs[i] = "```\n" + paragraph + "\n```"
		} else {
			paragraphs[i] = escaper.Replace(paragraph)
		}
	}
	return strings.Join(paragraphs, "\n\n")
}
