package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/caddylock/caddylock/internal/neterr"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// ErrNoCertificate is for [Config.Dial] to wrap if the peer asks for a client certificate, and this node
// has none that the peer would accept.
var ErrNoCertificate = errors.New("no suitable client certificate")

var errNeedsTLS = errors.New("the peer accepts only TLS; configure peer_tls on this node")

var errLacksTLS = errors.New("the peer accepts no TLS; add tls to its listener, or remove peer_tls from this node")

// isTLSRejection reports whether a dial failed because the two nodes disagree about TLS. The peer has
// answered then, so it runs and may be active. A timeout, a reset or EOF is no answer, because a proxy
// in front of a dead peer causes those too.
func isTLSRejection(err error) bool {
	var untrusted *tls.CertificateVerificationError
	var notTLS tls.RecordHeaderError
	var alert *net.OpError
	switch {
	case errors.As(err, &untrusted), errors.Is(err, ErrNoCertificate), errors.Is(err, errNeedsTLS), errors.Is(err, errLacksTLS):
		return true
	case errors.As(err, &notTLS):
		// A lock server without TLS takes the handshake for a malformed request.
		return strings.HasPrefix(unavailablePrefix, string(notTLS.RecordHeader[:]))
	case errors.As(err, &alert):
		// Package tls reports a received alert in this way.
		return alert.Op == "remote error"
	}
	return false
}

// needsTLS reports whether a plaintext handshake failed with err because the peer's listener requires
// TLS. Such a listener hangs up without an alert, so only a second dial tells it from a dead peer's proxy.
// A peer that was linked before gets no second dial, which would delay the detection of its crash.
func (d *dialler) needsTLS(ctx context.Context, cfg *Config, failed net.Conn, err error) bool {
	_, usedTLS := failed.(interface{ ConnectionState() tls.ConnectionState })
	if usedTLS || !hungUp(err) || d.dialEpoch > 0 {
		return false
	}

	conn, err := d.connect(ctx, cfg)
	if err != nil {
		return false
	}
	defer closeNow(conn)

	// The pool is empty, so any certificate ends the handshake.
	host, _, _ := net.SplitHostPort(d.slot.addr)
	config := &tls.Config{ServerName: host, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	err = tls.Client(conn, config).HandshakeContext(ctx)
	return isTLSRejection(err) && !errors.As(err, new(tls.RecordHeaderError))
}

// ExplainTLSFailure returns the error for [Config.Dial] to wrap after its TLS handshake has failed with err.
// A plaintext listener that matches on the lock protocol hangs up on TLS, like the proxy of a dead peer. So
// it is asked again, on a connection from dialPlain. The question carries no secret.
func ExplainTLSFailure(ctx context.Context, err error, addr string, dialPlain func(context.Context, string) (net.Conn, error)) error {
	if !hungUp(err) {
		return err
	}

	conn, dialErr := dialPlain(ctx, addr)
	if dialErr != nil {
		return err
	}
	defer closeNow(conn)
	release := interrupt(ctx, conn)
	defer release()

	if !answersPing(conn) {
		return err
	}
	return errLacksTLS
}

func answersPing(conn net.Conn) bool {
	if _, err := io.WriteString(conn, "P\n"); err != nil {
		return false
	}

	line, err := readLine(bufio.NewReader(conn))
	return err == nil && wire.ParseReply([]byte(line), new(wire.Reply)) == nil
}

func hungUp(err error) bool { return errors.Is(err, io.EOF) || neterr.IsReset(err) }
