package eventloop

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

func TestAgeOfLastAckGrowsInSilenceAndFallsAtAnAnswer(t *testing.T) {
	t.Parallel()
	conns := map[string]func(t *testing.T) net.Conn{
		"TCP": func(t *testing.T) net.Conn {
			here, _ := tcpPair(t)
			return here
		},
		"TLS": func(t *testing.T) net.Conn {
			here, _ := tlsPair(t, tls.VersionTLS13)
			DetectTruncation(here)
			return here
		},
	}
	for name, connect := range conns {
		t.Run(name, func(t *testing.T) { checkAgeOfLastAck(t, NewSocket(connect(t))) })
		t.Run(name+" in a loop", func(t *testing.T) {
			s := NewSocket(connect(t))
			s.Attach()
			if !s.Attached() {
				t.Skip("this machine has one core, so there are no event loops")
			}
			checkAgeOfLastAck(t, s)
		})
	}
}

func checkAgeOfLastAck(t *testing.T, s *Socket) {
	const silence = 100 * time.Millisecond
	poll.Until(t, "the last acknowledgement is old", func() bool {
		age, known := s.SinceAck()
		return known && age > silence
	})
	poll.Until(t, "the other end has acknowledged a write", func() bool {
		_, err := s.Write([]byte("x"))
		age, known := s.SinceAck()
		return err == nil && known && age < silence
	})

	s.Release()
	if age, known := s.SinceAck(); known {
		t.Errorf("got the age %s after Release, want none", age)
	}
}

func TestAgeOfLastAckIsUnknownWithoutTCP(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	if age, known := NewSocket(here).SinceAck(); known {
		t.Errorf("got the age %s, want none", age)
	}
}
