//go:build unix

package processtest

import (
	"bufio"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/testnode"
)

const doubtText = "the server may have lost locks, and grants nothing for another 25s, until they have expired; 'caddylock recover' on it ends the wait"

// serveInDoubt answers like a node that grants nothing for another 25 seconds.
func serveInDoubt(conn net.Conn) {
	var details *wire.Details
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		var r wire.Request
		_ = wire.ParseRequest(lines.Bytes(), &r)
		reply := wire.Reply{Kind: wire.KindError, Op: r.Op, Code: wire.CodeNotReady, Target: r.Target, Key: r.Key, Details: details}
		switch r.Op {
		case wire.OpHello:
			reply = wire.Reply{Kind: wire.KindHello, Role: wire.RoleStandby, Active: []byte("?")}
		case wire.OpPing:
			reply = wire.Reply{Kind: wire.KindPong}
		case wire.OpCan:
			reply = wire.Reply{Kind: wire.KindCan, Text: []byte(wire.ServerAbilities)}
			details = &wire.Details{Doubt: wire.Doubt(24500 * time.Millisecond)}
		}
		reply.Tag = r.Tag
		_, _ = conn.Write(wire.AppendReply(nil, &reply))
	}
}

func TestProcessErrorsExplainAServerInDoubt(t *testing.T) {
	s := newShell(t)
	addr := serveEach(t, serveInDoubt)
	for _, args := range [][]string{
		{"ping", "--addr", addr, "--ready"},
		{"acquire", "--addr", addr, "--unavailable-after", "2s", "k"},
		{"run", "--addr", addr, "--unavailable-after", "2s", "k", "--", "true"},
	} {
		_, stderr := s.want(cli.ExitUnavailable, args...)
		wantParts(t, stderr, doubtText)
	}
}

func TestProcessCommandsWaitForADoubtUnlessAFlagSaysOtherwise(t *testing.T) {
	s := newShell(t)
	node := testnode.Start(t, func(s *replication.Settings) {
		testnode.InDoubt(time.Minute)(s)
		s.Options.FailureTimeout = replication.DefaultOptions().FailureTimeout
	})
	addr := " --addr " + testnode.Listen(t, node)
	patient := []*exec.Cmd{s.start("acquire a --lease 1m" + addr), s.start("run b" + addr + " -- true")}
	impatient := []*exec.Cmd{s.start("acquire c --try" + addr), s.start("run d --unavailable-after 9s" + addr + " -- true")}
	for _, p := range impatient {
		s.wantExit(p, cli.ExitUnavailable)
	}

	if _, err := node.Recover(replication.RecoveryRequest{}); err != nil {
		t.Fatal(err)
	}
	for _, p := range patient {
		s.wantExit(p, 0)
	}
}

func TestProcessWaitAtAServerInDoubtIsExplainedOnce(t *testing.T) {
	s := newShell(t)
	_, stderr, code := s.finish(s.caddylock("acquire", "--addr", serveEach(t, serveInDoubt), "--wait", "8s", "k"))
	notices, _, _ := strings.Cut(stderr, "no lock server available")
	if code != cli.ExitUnavailable || strings.Count(notices, `waiting for "k"`) != 1 || !strings.Contains(notices, doubtText) {
		t.Errorf("got exit code %d and %q, want one notice with the reason", code, stderr)
	}
}
