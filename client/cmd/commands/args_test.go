package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestAddressesAreRepeatedOrListed(t *testing.T) {
	t.Parallel()
	resolve := func(lists []string) ([]string, error) {
		c := addConnectionFlags(new(cobra.Command), new(cli.System))
		c.addrs = lists
		addrs, _, err := c.resolve()
		return addrs, err
	}
	want := []string{"a:7301", "b:1", "c:7301"}
	for _, lists := range [][]string{{"a, b:1", "c"}, {"a b:1 c"}, {"a;b:1;c"}, {"tcp://a:7301,http://b:1", "c\r\n"}} {
		if got, err := resolve(lists); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q (%v), want %q", lists, got, err, want)
		}
	}
	if _, err := resolve([]string{"a,"}); cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), `address "a,": there is no address on one side of a comma`) {
		t.Errorf("a comma at the end: %v", err)
	}
}
