package eventloop

import (
	"errors"
	"io"
	"net"
)

// ErrCut ends the reads of a connection with TLS that has ended without the goodbye of TLS,
// close_notify: the network, or an attacker, may have cut off what the other end sent last.
var ErrCut = errors.New("the connection ended without the goodbye of TLS")

// TellCuts has a connection with TLS end in ErrCut instead of io.EOF if it was cut off. Package
// tls tells them apart only in the middle of a record. Nobody may use the connection meanwhile.
func DetectTruncation(conn net.Conn) {
	layered, is := conn.(Layered)
	if !is {
		return
	}
	if above, below := layered.Layers(); above != nil {
		*below = cutTeller{*below}
	}
}

// cutTeller is the socket below TLS: when it ends by itself, TLS has not said goodbye.
type cutTeller struct{ net.Conn }

func (c cutTeller) Read(p []byte) (n int, err error) {
	n, err = c.Conn.Read(p)
	return n, toldCut(err)
}

// NetConn returns the socket.
func (c cutTeller) NetConn() net.Conn { return c.Conn }

func toldCut(err error) error {
	if err == io.EOF {
		return ErrCut
	}
	return err
}
