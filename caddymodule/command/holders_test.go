//go:build unix

package command

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// share makes a new client on the host web3 hold a key n times, and returns the last token.
func (o *operator) share(name, limit, key string, n int) (token string) {
	o.t.Helper()
	conn, err := net.Dial("tcp", o.addr)
	if err != nil {
		o.t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "H %s 1\n%s", wire.ClientID(name, "web3", rand.Text()[:22]), strings.Repeat("A 3600/"+limit+" try "+key+"\n", n))
	replies := bufio.NewScanner(conn)
	for range n + 1 {
		replies.Scan()
	}
	if _, err := fmt.Sscanf(replies.Text(), "A %s", &token); err != nil {
		o.t.Fatalf("got the reply %q, want a grant", replies.Text())
	}
	return token
}

// expectAdmin runs an operator command, and checks its exit code and parts of its output.
func (o *operator) expectAdmin(code int, args string, parts ...string) (stdout string) {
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
	var found api.Lock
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

func TestChosenNameCannotPassForIdentity(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"billing", "billing@corp"} {
		verified, namesake := api.Owner{Identity: name}, api.Owner{ClientName: name}
		if holderName(&verified) == holderName(&namesake) || ownerText(&verified) == ownerText(&namesake) {
			t.Errorf("the identity and the name %s look the same", name)
		}
		got, err := withoutNamesakes([]api.Lock{{Hold: &api.Hold{Holder: namesake}}, {Hold: &api.Hold{Holder: verified}}}, name)
		if err != nil || len(got) != 1 || got[0].Holder != verified {
			t.Errorf("--holder %s selects %d locks, %v; want only the identity's", name, len(got), err)
		}
	}
}

func TestDenialWarningHasAddressOfAnonymousClient(t *testing.T) {
	t.Parallel()
	wantParts(t, denialWarning(&api.Denial{Owner: api.Owner{ClientName: "sync@web3", Address: "192.0.2.1:5"}}), `"sync@web3" at 192.0.2.1:5 `)
}

func TestHolderFlagMatchesWholeNames(t *testing.T) {
	t.Parallel()
	o := &api.Owner{Identity: "team", ClientName: "sync@web3"}
	for text, want := range map[string]bool{
		"sync": true, "sync@": true, "sync@web3": true, "team:sync@web3": true, holderName(o): true,
		"": false, "@": false, "syn": false, "sync@web": false, "web3": false, "other:sync@web3": false,
	} {
		if got := hasName(o, text); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

func TestStatusNamesOlderPeer(t *testing.T) {
	t.Parallel()
	old := api.Peer{Address: "b:7301", Linked: true, Role: "standby", BlocksShared: true, CopyWithheld: true}
	wantParts(t, new(screen).peerWarnings([]api.Peer{old})+peerState(&old).text, "shared locks are refused until b:7301 is upgraded", "no copy")
}
