package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestArgumentsThatLookLikeMistakesGetWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ use, args, want string }{
		{"do KEY TOKEN [flags]", "deploy/prod a? --to x", ""},
		{"do KEY [flags] -- COMMAND [ARG...]", "db -- ls *", ""},
		{"do KEY [flags]", "“db”", `the key "“db”" is used as it is: it contains the character “ (U+201C)`},
		{"do KEY [flags]", "depot/Malmö", ""},
		{"do KEY [flags]", "depot/Malm\xf6", `the key "depot/Malm\xf6" is used as it is: it is not UTF-8`},
		{"do KEY [--any]", "Malm\xf6/{0..3} --any", "it is not UTF-8"},
		{"do KEY [flags]", "a --and depot/Malm\ufffd\ufffd", "U+FFFD"},
		{"do KEY... [flags]", "a b c?", `the key "c?"`},
		{"do [PREFIX] [flags]", "jobs/*", "'*' is not a wildcard; write only the start of the keys"},
		{"do [KEY] [flags]", "--and a,b --and a/1,b/2", `the key "a/1,b/2"`},
		{"do [PREFIX] [flags]", "--all true", "true is an argument, and not the value of --all; write --all=true"},
		{"do KEY [flags] -- COMMAND", "a,b --all -- true", ""},
		{"do [flags]", "--to --and", "--to took --and as its value"},
		{"do KEY [--any]", "g/{0..3}", "add --any"},
		{"do KEY [--any]", "g/{0..3} --any", ""},
		{"do KEY [--any]", "g/*", "write one exact key"},
		{"do KEY [--any]", "a --and g/{0..3}", "write one exact key"},
		{"do KEY [flags]", "g/{0..3}", "write one exact key"},
		{"do [flags]", "--to=", "--to is empty, so it is ignored"},
	} {
		stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		sys, root := NewSystem("caddylock"), &cobra.Command{Use: "caddylock"}
		sys.Stderr = stderr
		cmd := sys.Subcommand(c.use, "", "", "", func(context.Context, []string) error { return nil })
		cmd.Flags().StringArray("and", nil, "another `KEY`")
		cmd.Flags().String("to", "", "a node")
		cmd.Flags().Bool("all", false, "")
		if strings.Contains(c.use, "--any") {
			cmd.Flags().Bool("any", false, "")
		}
		WarnIfEmpty(cmd, "to")
		sys.SetUp(root, cmd)
		sys.Args = strings.Fields("caddylock do " + c.args)
		root.SetArgs(sys.Args[1:])
		err = root.Execute()
		_ = stderr.Close()
		got, _ := os.ReadFile(stderr.Name())
		if err != nil || !strings.Contains(string(got), c.want) || c.want == "" && len(got) > 0 {
			t.Errorf("%s with %s: got %q (%v), want %q", c.use, c.args, got, err, c.want)
		}
	}
}
