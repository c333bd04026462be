package peer

import (
	"bytes"
	"net"
	"testing"
	"time"
)

// scripted is a connection with fixed input that records its output.
type scripted struct {
	in  *bytes.Reader
	out bytes.Buffer
}

func (c *scripted) Read(p []byte) (int, error)       { return c.in.Read(p) }
func (c *scripted) Write(p []byte) (int, error)      { return c.out.Write(p) }
func (c *scripted) Close() error                     { return nil }
func (c *scripted) LocalAddr() net.Addr              { return nil }
func (c *scripted) RemoteAddr() net.Addr             { return nil }
func (c *scripted) SetDeadline(time.Time) error      { return nil }
func (c *scripted) SetReadDeadline(time.Time) error  { return nil }
func (c *scripted) SetWriteDeadline(time.Time) error { return nil }

func FuzzAccept(f *testing.F) {
	good := hello{1, 1, "b", "a", newRandom(), newRandom()}.String()
	for _, seed := range []string{
		"", "PEER", "PEER\n", good, good + "\n", good + "\nPROOF 00\n", good + "\nPEER 1\n",
		"PEER 2-3 x\n", "PEER 1-1 a a 0123456789abcdef 0123456789abcdef\n", "PEER 1-1     \n", "PEER refused secret\n",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		w := newRecorder()
		ls := New(w)
		defer ls.Close()
		ls.Configure(Config{Self: "a", Secrets: []string{secret}})
		// List b without starting a dialler.
		set := *ls.config.Load()
		set.Peers = []string{"b"}
		ls.config.Store(&set)
		conn := &scripted{in: bytes.NewReader(input)}
		if err := ls.Accept(conn, nil); err == nil {
			t.Error("Accept succeeded without the secret")
		}
		if len(w.ups) > 0 {
			t.Error("a link came up without the secret")
		}
		if conn.out.Len() > 2*maxLine || bytes.Contains(conn.out.Bytes(), []byte("PROOF")) {
			t.Errorf("sent %q, want at most two lines and no proof", conn.out.Bytes())
		}
	})
}

func FuzzDial(f *testing.F) {
	good := answer{1, newRandom(), newRandom()}.String()
	for _, seed := range []string{"", "PEER refused secret\n", good + "\n", good + "\nPROOF 00\n", good + "\nPEER refused secret\n", "220 smtp\r\n"} {
		f.Add([]byte(seed))
	}
	set := Config{Self: "a", Peers: []string{"b"}, Secrets: []string{secret}}.withDefaults()
	f.Fuzz(func(t *testing.T, answers []byte) {
		conn := &scripted{in: bytes.NewReader(answers)}
		hs := newHandshake(conn, nil, set, newRandom())
		if _, err := hs.dial("b", func() error { return nil }); err == nil {
			t.Error("the handshake succeeded without the secret")
		}
		if conn.out.Len() > 2*maxLine {
			t.Errorf("sent %q, want at most two lines", conn.out.Bytes())
		}
	})
}
