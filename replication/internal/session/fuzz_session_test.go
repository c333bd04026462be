package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// FuzzSession interprets its input as the actions of two clients. The node must not panic, hang or
// break an invariant, and it must be empty once the clients are gone and all leases have expired.
func FuzzSession(f *testing.F) {
	f.Add([]byte{}, uint8(0))
	for _, seed := range sessionSeeds {
		for _, size := range []uint8{0, 1, 7} {
			f.Add([]byte(seed), size)
		}
	}
	f.Fuzz(func(t *testing.T, script []byte, size uint8) {
		hosttest.Bubble(t, func(t *testing.T) {
			newSessionFuzzer(t).run(script, 1+int(size))
		})
	})
}

// In sessionSeeds, { and } select the client, ~ reconnects it, and ! lets time pass.
var sessionSeeds = []string{
	conversation,
	"A 30/* 0 k\nA 0.01/2 0 k\n}A 30 0 k\nA 30/2 1 k\nK 0 who k\n!A 30/0 0 k\n",
	"A 30 0 k\nQ k\n}A 30 0.5 k\n!{R 1 k\n",
	"{H anna............ 1\nA#1 0.01 0 k\n}H anna............ 2\nX 1\nA#1 30 0 k\nC#2 1 k\n",
	"{H anna............ 1\nA#1 30 0 k\n}H bert............ 1\nA#1 30 0 k\n~A 30 try k\nH bert............ 2\nA#1 1 0 k\n",
	"{A 0.001 0 k\nA 0.001 0 k\nA 0.001 0 k\n!!!~}K 5 5 k\n\r\n\x00\xff",
	"{H anna............ 1\nX 1\nX 1\n}H anna............ 1\nA 3 3 k\nP\nP#5\n",
}

// sessionFuzzer plays two clients that take turns.
type sessionFuzzer struct {
	host    *hosttest.Host
	callers [2]*hosttest.AsyncCaller
	turn    int
}

func newSessionFuzzer(t *testing.T) *sessionFuzzer {
	h := hosttest.NewHost(t)
	h.Options.MaxKeys, h.Options.MaxWaitersPerKey = 4, 4
	h.Options.MaxLease = time.Minute
	h.Start()
	return &sessionFuzzer{host: h, callers: [2]*hosttest.AsyncCaller{h.ConnectAsync(), h.ConnectAsync()}}
}

// run plays a script. It sends the text between control bytes in pieces of the given size.
func (s *sessionFuzzer) run(script []byte, size int) {
	for len(script) > 0 {
		if isControl(script[0]) {
			s.control(script[0])
			script = script[1:]
			continue
		}
		piece := 0
		for piece < min(size, len(script)) && !isControl(script[piece]) {
			piece++
		}
		s.callers[s.turn].Write(string(script[:piece]))
		script = script[piece:]
		synctest.Wait()
	}
	s.host.Check()
	s.finish()
}

func isControl(b byte) bool { return strings.IndexByte("{}~!", b) >= 0 }

func (s *sessionFuzzer) control(b byte) {
	switch b {
	case '{', '}':
		s.turn = int(b-'{') / 2
	case '~':
		s.callers[s.turn].HangUp()
		s.callers[s.turn] = s.host.ConnectAsync()
	case '!':
		time.Sleep(100 * time.Millisecond)
	}
	synctest.Wait()
}

// finish disconnects the clients and lets all leases and grace periods expire.
func (s *sessionFuzzer) finish() {
	for _, c := range s.callers {
		c.HangUp()
	}
	time.Sleep(s.host.Options.MaxLease + s.host.Options.ReconnectGrace)
	synctest.Wait()
	s.host.Check()
	if !s.host.IsEmpty() {
		s.host.TB.Error("the node is not empty after all clients left and all leases expired")
	}
}
