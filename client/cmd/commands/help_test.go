package commands

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestEveryHelpFits80ColumnsAndHasAllFlags(t *testing.T) {
	t.Parallel()
	checkHelp(t, NewProgram(cli.NewSystem("caddylock"), ""))
}

var topicReference = regexp.MustCompile(`caddylock help ([a-z-]+)`)

func checkHelp(t *testing.T, cmd *cobra.Command) {
	t.Helper()
	var out strings.Builder
	cmd.SetOut(&out)
	if err := cmd.Help(); err != nil {
		t.Fatal(err)
	}
	help := out.String()

	for line := range strings.SplitSeq(help, "\n") {
		if utf8.RuneCountInString(line) > 80 {
			t.Errorf("%s: this line is too wide:\n%s", cmd.Name(), line)
		}
	}
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if !regexp.MustCompile(`(?m)^.{6}--` + flag.Name + " ").MatchString(help) {
			t.Errorf("%s: --%s is missing", cmd.Name(), flag.Name)
		}
	})
	for _, topic := range topicReference.FindAllStringSubmatch(help, -1) {
		if found, _, _ := cmd.Root().Find(topic[1:]); found == cmd.Root() {
			t.Errorf("%s: there is no topic %s", cmd.Name(), topic[1])
		}
	}
	for _, sub := range cmd.Commands() {
		checkHelp(t, sub)
	}
}

func TestEveryCommandThatConnectsTakesEnvfile(t *testing.T) {
	t.Parallel()
	for _, cmd := range NewProgram(cli.NewSystem("caddylock"), "").Commands() {
		connects := cmd.Flag("addr") != nil || cmd.Flag("address") != nil
		if connects && cmd.Flag("envfile") == nil {
			t.Errorf("%s lacks --envfile", cmd.Name())
		}
	}
}
