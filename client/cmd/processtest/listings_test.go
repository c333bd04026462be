//go:build unix

package processtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/nodetest"
)

// expectLines checks how many different lines an operator command prints.
func (o *adminShell) expectLines(args string, want int) {
	o.t.Helper()
	lines := slices.Sorted(strings.Lines(o.expectAdmin(0, args)))
	if got, distinct := len(lines), len(slices.Compact(lines)); got != want || distinct != want {
		o.t.Errorf("%s: got %d lines, of which %d differ; want %d", args, got, distinct, want)
	}
}

func TestProcessJSONListsEveryKeyAndRecord(t *testing.T) {
	const keys = 2500
	o := newOperator(t)
	c := nodetest.Dial(t, o.addr)
	defer c.HangUp()
	for i := range keys {
		c.Acquire("3600", fmt.Sprint("k/", i))
	}
	o.expectLines("ls --json", keys)
	o.expectLines("ls --json --limit 1200", 1200)
	o.expectLines("ls", 1+1000)

	const runs = 150
	for range runs {
		c.Call("R+final+outcome=ok " + c.Acquire("60", "job") + " job")
	}
	o.expectLines("history --json", runs)
	o.expectLines("history --json --limit 7", 7)
}

func TestProcessJSONListsEveryHolder(t *testing.T) {
	const holders = 1100
	o := newOperator(t)
	o.share("reader", "*", "doc", holders)
	for _, args := range []string{"ls --json", "show doc --json"} {
		// The newest holder is also listed as the key's own.
		if got := strings.Count(o.expectAdmin(0, args), `"reader@web3"`) - 1; got != holders {
			t.Errorf("%s: got %d holders, want %d", args, got, holders)
		}
	}
}

func TestProcessJSONListsEveryPool(t *testing.T) {
	const pools = 1100
	o := newOperator(t)
	c, err := client.New([]string{o.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close(t.Context()) }()
	for i := range pools {
		if _, err := c.AcquireAny(t.Context(), []string{fmt.Sprintf("p%04d/a", i), fmt.Sprintf("p%04d/b", i)}); err != nil {
			t.Fatal(err)
		}
	}
	// A pool with a waiter comes first in a cut list, although its name is the last.
	o.acquire("z/a")
	o.acquire("z/b")
	o.enqueue("z/{a,b}", 1, "acquire --any z/{a,b}")

	o.expectLines("pools --json", pools+1)
	o.expectLines("pools p1099/ --json", 1)
}
