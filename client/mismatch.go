package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
)

// explainTLSError adds the likely cause to a failed TLS handshake. If only one side uses TLS, the
// raw errors do not say so.
func explainTLSError(err error) error {
	_, isCleartext := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case isCleartext:
		return fmt.Errorf("the server does not speak TLS, but the client does: %w", err)
	case closedByServer(err):
		return fmt.Errorf("the server ended the TLS handshake, and may not speak TLS: %w", err)
	case strings.HasPrefix(err.Error(), "tls: "):
		return err
	}
	return fmt.Errorf("tls: %w", err)
}

// explainCleartextError adds the likely cause to a failed hello without TLS. A server that expects
// TLS closes the connection without a reply.
func explainCleartextError(err error) error {
	if closedByServer(err) {
		return fmt.Errorf("%w (no reply: it may expect TLS)", err)
	}
	return err
}

func closedByServer(err error) bool {
	return errors.Is(err, errServerClosed) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}
