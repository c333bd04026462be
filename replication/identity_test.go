package replication_test

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// introduced connects to a node with the access token of a name, which all of this test
// have. It returns what asks one thing after the other.
func introduced(t *testing.T, n *clusterNode, id string, number int, name string) (ask func(line string) string) {
	t.Helper()
	sock, err := net.Dial("tcp", n.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sock.Close() })
	_ = sock.SetDeadline(time.Now().Add(20 * time.Second))
	answers := bufio.NewReader(sock)
	ask = func(line string) string {
		t.Helper()
		if _, err := fmt.Fprintln(sock, line); err != nil {
			t.Fatal(err)
		}
		answer, err := answers.ReadString('\n')
		if err != nil {
			t.Fatalf("%q is not answered: %v", line, err)
		}
		return strings.TrimSpace(answer)
	}
	if got := ask(fmt.Sprintf("H %s %d %s", id, number, accessToken(name))); !strings.HasPrefix(got, "H lock/1 active ") {
		t.Fatalf("%s is welcomed by %q", name, got)
	}
	return ask
}

func accessToken(name string) string { return "the-access-token-of-" + name }

// The new active node knows clients only from their locks. Another identity that has learned a
// client ID and a tag may connect first.
func TestClientIDStaysBoundToIdentityAfterFailover(t *testing.T) {
	t.Parallel()
	var clients []access.Client
	for _, name := range []string{"backup", "thief"} {
		clients = append(clients, access.Client{Name: name, Tokens: [][sha256.Size]byte{sha256.Sum256([]byte(accessToken(name)))}})
	}
	nodes := newCluster(t, 2, func(o *replication.Options) {
		o.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, clients)
	})
	for _, n := range nodes {
		n.start()
	}
	awaitSettled(t, nodes[0], nodes[1])
	const id = "anna............"
	token := strings.Fields(introduced(t, nodes[0], id, 1, "backup")("A#1 60 try k"))[1]
	eventually(t, "the standby has the lock", func() bool { return nodes[1].node.Status().Position.Number > 0 })
	nodes[0].kill()
	awaitSettled(t, nodes[1])

	thief := introduced(t, nodes[1], id, 5, "thief")
	if got := thief("A#1 60 try k"); got != "T#1 k" {
		t.Errorf("an acquire of another identity is answered by %q", got)
	}
	if got := thief("C 1 k"); got != "C 1 k" {
		t.Errorf("a cancel is answered by %q", got)
	}
	if got, want := introduced(t, nodes[1], id, 2, "backup")("A#1 60 try k"), "A#1 "+token+" k"; got != want {
		t.Errorf("the repeated acquire is answered by %q, want %q", got, want)
	}
}
