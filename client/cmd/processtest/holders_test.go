//go:build unix

package processtest

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/nodetest"
)

// share makes a new client on the host web3 hold a key n times, and returns the last token.
func (o *adminShell) share(name, limit, key string, n int) (token string) {
	o.t.Helper()
	c := nodetest.Dial(o.t, o.addr)
	defer c.HangUp()
	c.Greet(wire.ClientID(name, "web3", rand.Text()[:22]), 1)
	c.Send(slices.Repeat([]string{"A 3600/" + limit + " try " + key}, n)...)
	for range n {
		token = c.ReceiveGrant(key)
	}
	return token
}

// expectAdmin runs an operator command, and checks its exit code and parts of its output.
func (o *adminShell) expectAdmin(code int, args string, parts ...string) (stdout string) {
	o.t.Helper()
	stdout, stderr := o.wantAdmin(code, strings.Fields(args)...)
	wantParts(o.t, stdout+stderr, parts...)
	return stdout
}

func TestProcessCommandsFindHoldersBeyondTheFirstPage(t *testing.T) {
	o := newOperator(t)
	o.share("reader", "*", "doc", 1500)
	token := o.share("needle", "9000", "doc", 1)
	o.share("reader", "*", "doc", 1)
	o.addWaiter("doc")

	o.expectAdmin(0, "status", "1 key is held, 1502 holders, 1 waiter", `"reader@web3"`, "and 1501 more")
	o.expectAdmin(0, "ls", "KIND", "shared", "and 1492 more")
	o.expectAdmin(0, "show doc", "holders   1502\n", "and 502 more", "exclusive")
	if out := o.expectAdmin(0, "show doc --all", token, "1-of-9000"); strings.Count(out, `@web3"`) != 1502 || strings.Contains(out, " more;") {
		t.Errorf("show --all lists %d holders, want all 1502", strings.Count(out, `@web3"`))
	}
	var found adminapi.Lock
	out := o.expectAdmin(0, "ls --json --holder needle")
	if err := json.Unmarshal([]byte(out), &found); err != nil || wire.FormatToken(found.Token) != token || len(found.Holds) != 1 {
		t.Errorf("got %s, %v; want only the token %s", out, err, token)
	}
}

func TestProcessForceReleaseEndsOnlyTheChosenHolders(t *testing.T) {
	o := newOperator(t)
	token := o.share("reader", "*", "doc", 3)
	o.share("sync", "*", "doc", 2)
	o.share("sync", "*", "doc2", 1)
	o.share("reader", "*", "doc", 1)
	o.addWaiter("doc")

	o.expectAdmin(cli.ExitRefused, "force-release doc --yes", "has 6 holders", token)
	o.expectAdmin(cli.ExitNotHeld, "force-release doc --yes --holder sync", "--holder sync@")
	o.expectAdmin(cli.ExitUsage, "force-release doc --all", "--yes")
	o.expectAdmin(cli.ExitUsage, "force-release doc --all --token "+token, "cannot be combined")
	o.expectAdmin(cli.ExitUsage, "force-release --exact --yes --holder sync@", "expected a key")
	o.expectAdmin(0, "force-release doc --token "+token, `held by "reader@web3"`, "5 other holders keep the key")
	o.expectAdmin(0, "force-release doc --yes --exact --holder sync@", "force-released 2 locks")
	o.expectAdmin(0, "force-release doc --yes --all", "force-released 3 locks on doc")
	o.expectAdmin(0, "show doc", "held by ", "waiters   0")
	o.expectAdmin(0, "show doc2", `held by   "sync@web3" at `, "kind      shared")
}
