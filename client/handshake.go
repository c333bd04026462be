package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/internal/neterr"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxHellos limits the attempts to find a connection number that the server accepts.
const maxHellos = 10

// handshakeError means that TLS failed, or that the answer was not a lock server's. That points to a wrong
// setting, which a longer wait does not mend. A close without a reply does not count, because a proxy does
// that while its server is down.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// watchedConn sets a flag during each read. That tells a silent server from a client that is slow in its
// own part of TLS.
type watchedConn struct {
	net.Conn
	reading *atomic.Bool
}

func (w watchedConn) Read(p []byte) (int, error) {
	w.reading.Store(true)
	defer w.reading.Store(false)
	return w.Conn.Read(p)
}

// handshake runs the TLS handshake, if configured, and the hello. It sets awaitsAnswer while it waits for
// the server.
func (l *link) handshake(ctx context.Context, raw net.Conn, awaitsAnswer *atomic.Bool) (*conn, error) {
	sock, creds := raw, l.client.opts.readCredentials()
	if creds.tls != nil {
		tlsConn := tls.Client(watchedConn{raw, awaitsAnswer}, l.withServerName(creds.tls))
		if err := tlsConn.HandshakeContext(ctx); err != nil {
			return nil, explainExpiry(explainTLSError(err), creds.tls)
		}
		sock = tlsConn
	}
	cn := newConn(l, raw, sock, creds)
	awaitsAnswer.Store(true)
	err := cn.hello()
	switch {
	case creds.tls != nil:
		err = explainExpiry(err, creds.tls)
	case closedByServer(err): // A server that expects TLS closes the connection without a reply.
		err = fmt.Errorf("%w (%w)", err, settings.ErrMayExpectTLS)
	}
	return cn, err
}

func (l *link) withServerName(config *tls.Config) *tls.Config {
	if config.ServerName != "" || l.network == "unix" {
		return config
	}
	config = config.Clone()
	config.ServerName, _, _ = net.SplitHostPort(l.target)
	return config
}

// hello identifies the client and records the server's role. The server only accepts a connection
// number above all that it has seen with this client's ID. Another connection or a copy of the
// process may have been faster, so hello retries with a new number.
func (cn *conn) hello() error {
	for range maxHellos {
		code, copied, err := cn.exchangeHello()
		switch {
		case err != nil:
			return err
		case copied:
			cn.link.client.leaveToCopy(cn.identity)
		case code == "":
			return nil
		case code != wire.CodeClientInUse:
			return &RefusedError{Op: wire.OpHello, Code: code}
		}
	}
	return fmt.Errorf("the server refused the hello %d times: %s", maxHellos, wire.CodeClientInUse)
}

// exchangeHello sends one hello together with the question about abilities, and returns the code of a
// refusal. It also reports whether that has revealed a copy, in which case the next hello already has a
// new identity.
func (cn *conn) exchangeHello() (code wire.Code, copied bool, err error) {
	c := cn.link.client
	defer c.takeHelloTurn()()
	cn.identity, cn.number = c.identity.Load(), c.lastConnNumber.Add(1)
	req := wire.Request{Op: wire.OpHello, Client: []byte(cn.identity.id), N: cn.number, AccessToken: []byte(cn.creds.accessToken)}
	question := wire.Request{Op: wire.OpCan, Tag: 1, Key: []byte(wire.ClientAbilities)}
	if _, err := cn.sock.Write(wire.AppendRequest(wire.AppendRequest(nil, &req), &question)); err != nil {
		return "", false, err
	}
	code, err = cn.readHelloReplies()
	return code, code == wire.CodeClientInUse && c.replaceIfCopied(cn), err
}

// readHelloReplies reads the replies to the hello and the question, or returns the code of a refused hello.
func (cn *conn) readHelloReplies() (wire.Code, error) {
	var r wire.Reply
	for greeted, able := false, false; !greeted || !able; {
		line, ok := cn.in.next()
		if !ok {
			if err := cn.in.fill(); err != nil {
				return "", err
			}
			continue
		}
		switch err := wire.ParseReply(line, &r); {
		case err != nil:
			return "", fmt.Errorf("%w: %q", err, line)
		case r.Kind == wire.KindError && r.Op == 0:
			return "", serverError(r.Text)
		case r.Kind == wire.KindError && r.Op == wire.OpHello:
			return r.Code, nil
		case r.Kind == wire.KindHello:
			greeted = true
			cn.noteRole(&r)
		case r.Kind == wire.KindMoved && r.Op == 0 && greeted:
			cn.earlyNotices = append(cn.earlyNotices, notice{addr: string(r.Addr), generation: r.Generation})
		case r.AnswersCan():
			if err := r.CheckAbilities(); err != nil {
				return "", err
			}
			able = true
		}
	}
	return "", nil
}

// noteRole records what the reply to the hello says about the cluster.
func (cn *conn) noteRole(r *wire.Reply) {
	cn.active = r.Role == wire.RoleActive
	cn.seenActive, cn.standby = cn.active, !cn.active
	cn.generation = r.Generation
	if !cn.active && string(r.Active) != "?" && string(r.Active) != "-" {
		cn.notices = append(cn.notices, notice{addr: string(r.Active), generation: r.Generation})
	}
}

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

// explainExpiry adds to a failure that the client certificate has expired, if it has. The server's
// alert does not say whose certificate it means, and may not arrive at all.
func explainExpiry(err error, config *tls.Config) error {
	for _, cert := range config.Certificates {
		if err != nil && cert.Leaf != nil && time.Now().After(cert.Leaf.NotAfter) {
			return fmt.Errorf("%w (the client certificate expired at %s)", err, cert.Leaf.NotAfter.Format(time.RFC3339))
		}
	}
	return err
}

func closedByServer(err error) bool {
	return errors.Is(err, errServerClosed) || errors.Is(err, io.EOF) || neterr.IsReset(err)
}
