package eventloop

import (
	"errors"
	"io"
	"net"
)

// ErrTruncated is the read error of a TLS connection that ended without close_notify. The network
// or an attacker may have dropped the last bytes.
var ErrTruncated = errors.New("TLS connection ended without close_notify")

// DetectTruncation makes reads of a TLS connection return ErrTruncated instead of io.EOF if
// close_notify is missing. Package tls notices truncation only in the middle of a record. The
// connection must not be in use during the call.
func DetectTruncation(conn net.Conn) {
	layered, ok := conn.(Layered)
	if !ok {
		return
	}
	if above, below := layered.Layers(); above != nil {
		*below = truncationDetector{*below}
	}
}

// truncationDetector wraps the socket under TLS. TLS stops reading at close_notify, so any EOF here
// means truncation.
type truncationDetector struct{ net.Conn }

func (c truncationDetector) Read(p []byte) (n int, err error) {
	n, err = c.Conn.Read(p)
	return n, eofToTruncated(err)
}

// NetConn returns the socket.
func (c truncationDetector) NetConn() net.Conn { return c.Conn }

func eofToTruncated(err error) error {
	if err == io.EOF {
		return ErrTruncated
	}
	return err
}
