package requestlock

import (
	"context"
	"log/slog"
	"net"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/logline"
)

// Servers says how to reach the lock servers.
type Servers struct {
	// Addrs are the addresses, separated by spaces. Without any, the node of this process is used.
	Addrs string
	// UseTLS turns on TLS, with TLSFiles.
	UseTLS                       bool
	TLSFiles                     client.TLSFiles
	AccessToken, AccessTokenFile string
}

// newClient returns a client. dial is nil for the network.
func (s Servers) newClient(dial client.DialFunc, log slog.Handler) (*client.Client, error) {
	options := []client.Option{
		client.WithName("caddy-request"), client.WithIndependentCallers(), client.WithHook(abortOnLoss), client.WithLogger(slog.New(log)),
	}
	if dial != nil {
		options = append(options, client.WithDialer(dial))
	}
	if s.UseTLS {
		options = append(options, client.WithTLSFiles(s.TLSFiles))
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
	c, err := s.newClient(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }, slog.DiscardHandler)
	if err != nil {
		return err
	}
	return c.Close(context.Background())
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
