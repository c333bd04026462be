package requestlock

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/doubtwait"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// Servers says how to reach the lock servers.
type Servers struct {
	// Addrs are the addresses, separated by spaces. Without any, the node of this process is used.
	Addrs string
	// UseTLS turns on TLS, with TLSFiles.
	UseTLS                       bool
	TLSFiles                     client.TLSFiles
	AccessToken, AccessTokenFile string
	// TLSOff lets the access token reach other machines without TLS.
	TLSOff bool
	// Impatient gives up on silent servers sooner, for requests that can go on without them.
	Impatient bool
}

// An impatient client gives up on a frozen server after 5 seconds, the sum of these times.
// That still covers a failover.
const (
	impatientPing   = 500 * time.Millisecond
	impatientReply  = 1500 * time.Millisecond
	impatientSearch = 3 * time.Second
)

// newClient returns a client. dial is nil for the network.
func (s Servers) newClient(dial client.DialFunc, log slog.Handler) (*client.Client, error) {
	options := []client.Option{
		client.WithName("caddy-request"), client.WithIndependentCallers(),
		client.WithHook(reportLoss), client.WithLogger(slog.New(log)),
		// Requests that waited for a server in doubt would lose their order, and escape max_queue.
		doubtwait.Never.(client.Option),
	}
	if s.Impatient {
		options = append(options, client.WithPing(impatientPing, impatientReply),
			client.WithDialTimeout(impatientSearch), client.WithUnavailableAfter(impatientSearch))
	}
	if dial != nil {
		options = append(options, client.WithDialer(dial))
	}
	if s.UseTLS {
		options = append(options, client.WithTLSFiles(s.TLSFiles))
	}
	if s.TLSOff {
		options = append(options, client.WithoutTLS())
	}
	if s.AccessToken != "" {
		options = append(options, client.WithAccessToken(s.AccessToken))
	}
	if s.AccessTokenFile != "" {
		options = append(options, client.WithAccessTokenFile(s.AccessTokenFile))
	}
	if s.Addrs == "" {
		return client.New([]string{"this-node:0"}, options...)
	}
	return client.New([]string{s.Addrs}, options...)
}

// check tries the credentials' files without connecting, because caddy validate calls it too.
func (s Servers) check() error {
	if err := s.checkCleartext(); err != nil {
		return err
	}
	c, err := s.newClient(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }, slog.DiscardHandler)
	if err != nil {
		return err
	}
	return c.Close(context.Background())
}

// checkCleartext rejects servers to which the client would not send its access token, because every
// request would then fail.
func (s Servers) checkCleartext() error {
	if s.UseTLS || s.TLSOff || s.AccessToken+s.AccessTokenFile == "" {
		return nil
	}
	for addr := range strings.FieldsSeq(s.Addrs) {
		if input.IsElsewhere(addr) && !resolvesToLoopback(addr) {
			return fmt.Errorf("the access token would reach %s unencrypted; add tls, or trust the network with 'tls off'", addr)
		}
	}
	return nil
}

// lookupTimeout is short, because the names of the loopback are usually in the hosts file.
const lookupTimeout = 2 * time.Second

func resolvesToLoopback(addr string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(addr)
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return slices.ContainsFunc(ips, netip.Addr.IsLoopback)
}

// isOutage reports whether no server was ready to decide. A server that refuses the credentials, or
// disagrees about TLS, causes no outage.
func isOutage(err error) bool {
	return errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrRefused) && !isTLSMismatch(err)
}

// isDoubt reports whether the cause of an outage is a server that may have lost locks.
func isDoubt(err error) bool {
	_, named := errors.AsType[wire.Doubt](err)
	return named && isOutage(err)
}

// isTLSMismatch reports whether a server answered without TLS, with a certificate that is not
// trusted, or with an alert. A connection that only closes may be a load balancer without servers.
func isTLSMismatch(err error) bool {
	unavailable, ok := errors.AsType[*client.UnavailableError](err)
	return ok && slices.ContainsFunc(unavailable.Addrs, func(addr client.AddrError) bool {
		_, plain := errors.AsType[tls.RecordHeaderError](addr)
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](addr)
		op, _ := errors.AsType[*net.OpError](addr)
		return plain || untrusted || op != nil && op.Op == "remote error"
	})
}

// logger returns the log of the current configuration.
func logger() *zap.Logger { return logline.Printable(caddy.Log().Named("http.handlers.lock")) }

func warn(detail string, fields ...zap.Field) {
	logger().With(fields...).Warn("the lock directive has a problem", zap.String("event", "directive-problem"), zap.String("detail", detail))
}

// clientLog passes the client's warnings to warn. The client uses neither groups nor With.
type clientLog struct{}

func (clientLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (l clientLog) WithAttrs([]slog.Attr) slog.Handler             { return l }
func (l clientLog) WithGroup(string) slog.Handler                  { return l }

func (clientLog) Handle(_ context.Context, record slog.Record) error {
	var fields []zap.Field
	for attr := range record.Attrs {
		fields = append(fields, zap.Stringer(attr.Key, attr.Value))
	}
	warn(record.Message, fields...)
	return nil
}
