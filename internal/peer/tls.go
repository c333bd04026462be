package peer

import (
	"crypto/tls"
	"errors"
	"net"
	"strings"
)

// ErrNoCertificate is for [Config.Dial] to wrap if the peer asks for a client certificate, and this node
// has none that the peer would accept.
var ErrNoCertificate = errors.New("no suitable client certificate")

// isTLSRejection reports whether a dial failed because the two nodes disagree about TLS. The peer has
// answered then, so it runs and may be active. A timeout, a reset or EOF is no answer, because a proxy
// in front of a dead peer causes those too.
func isTLSRejection(err error) bool {
	var untrusted *tls.CertificateVerificationError
	var notTLS tls.RecordHeaderError
	var alert *net.OpError
	switch {
	case errors.As(err, &untrusted), errors.Is(err, ErrNoCertificate):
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
