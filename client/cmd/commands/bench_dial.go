package commands

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const dialTimeout = 5 * time.Second

// benchDialer opens the connections of the load.
type benchDialer struct {
	target
	timeout time.Duration
	log     *slog.Logger
}

func (d benchDialer) dial(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	network, address := input.SplitNetwork(addr)
	var dialer net.Dialer
	if d.token != "" && d.tls == nil && !d.tlsOff {
		dialer.Control = settings.OnlyLoopback
	}
	conn, err := load.Dial(ctx, &dialer, network, address, d.tls)
	if errors.Is(err, settings.ErrCleartext) {
		return nil, cli.ExitErrorf(cli.ExitRefused, "%s: %w; %s", addr, settings.ErrCleartext, settings.FlagsForCleartext)
	}
	if err != nil {
		return nil, err
	}
	d.log.Debug("connected to a lock server", "addr", addr)
	if d.token == "" {
		return conn, nil
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })
	err = authenticate(conn, d.token)
	if !stop() || err != nil {
		_ = conn.Close()
		return nil, cmp.Or(err, ctx.Err())
	}
	return conn, nil
}

func authenticate(conn net.Conn, token string) error {
	hello := wire.Request{Op: wire.OpHello, Client: []byte(rand.Text()), N: 1, AccessToken: []byte(token)}
	if _, err := conn.Write(wire.AppendRequest(nil, &hello)); err != nil {
		return fmt.Errorf("sending the access token: %w", err)
	}
	// Read byte by byte, so that the data after the reply stays in conn.
	var line []byte
	for b := make([]byte, 1); !bytes.HasSuffix(line, []byte("\n")) && len(line) < wire.MaxLine; line = append(line, b[0]) {
		if _, err := io.ReadFull(conn, b); err != nil {
			return fmt.Errorf("reading the answer to the access token: %w", err)
		}
	}
	if !bytes.HasPrefix(line, []byte("H ")) {
		return cli.ExitErrorf(cli.ExitRefused, "the lock server rejected the access token: %s", bytes.TrimSpace(line))
	}
	return nil
}
