package lockapi

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"
)

// withoutAbilities garbles the question about abilities, so that the node answers it as an old one does.
type withoutAbilities struct{ net.Conn }

func (c withoutAbilities) Write(lines []byte) (int, error) {
	return c.Conn.Write(bytes.ReplaceAll(lines, []byte(" can "), []byte(" ??? ")))
}

func TestOldNodeGets503AndKeepsNoLock(t *testing.T) {
	run(t, nil, func(s *server) {
		s.intercept(func(_ int, conn net.Conn) net.Conn { return withoutAbilities{conn} })
		if got := s.wantProblem(503, "not-ready", "POST /k?lease=1h").Detail; !strings.Contains(got, "upgrade") {
			s.Errorf("got %q, want advice to upgrade", got)
		}
		time.Sleep(time.Second)
		if got := s.port().Call("Q k"); got != "Q 0 0 0 k" {
			s.Errorf("got %q, want a free key", got)
		}
	})
}

func TestNodeInDoubtIsExplained(t *testing.T) {
	run(t, nil, func(s *server) {
		s.loseReplies(1000, "H lock/1 standby ? 1\nF monitor\nE#1+doubt=24.5 A not-ready k\n")
		const want = "grants nothing for another 25s, until they have expired; 'caddylock recover' on it ends the wait"
		if got := s.wantProblem(503, "not-ready", "POST /k").Detail; !strings.Contains(got, want) {
			s.Errorf("got %q, want %q in it", got, want)
		}
	})
}
