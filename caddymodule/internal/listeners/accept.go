package listeners

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
)

// caddy-l4 leaves its accept loop at the first error, such as a lack of file descriptors. The socket stays
// open, so new clients connect and never get an answer. This file hides such errors from that loop.

// acceptPause is the time between two attempts to accept. Clients wait in the socket's backlog meanwhile.
const acceptPause = 50 * time.Millisecond

// retryingNetwork is a network of Caddy whose hosts have the form "tcp/127.0.0.1". It listens on the inner
// network, and wraps the listener.
const retryingNetwork = "lock_retrying"

func init() { caddy.RegisterNetwork(retryingNetwork, listenRetrying) }

// KeepAccepting makes the listeners of a server outlast a failure to accept. Call it whenever a lock handler
// has found the server, because a server of layer4 has no addresses until its own handler is being provisioned.
//
// Reliance: The servers of layer4 and http keep the private fields listenAddrs and listenerWrappers, and read
// them only at their start. Neither offers a way to wrap its listeners from inside a route. See
// TestProcessAcceptsAgainAfterItsDescriptorsRanOut.
func KeepAccepting(ctx caddy.Context, s Server, log *zap.Logger) {
	for _, module := range ctx.Modules() {
		if app, ok := module.(*layer4.App); ok && s.App == "layer4" {
			addrs := *privateField[[]caddy.NetworkAddress](app.Servers[s.Name], "listenAddrs", log)
			for i, addr := range addrs {
				if addr.Network != retryingNetwork {
					addrs[i].Network, addrs[i].Host = retryingNetwork, addr.Network+"/"+addr.Host
				}
			}
		}
		if app, ok := module.(*caddyhttp.App); ok && s.App == "http" {
			wrappers := privateField[[]caddy.ListenerWrapper](app.Servers[s.Name], "listenerWrappers", log)
			if !slices.Contains(*wrappers, caddy.ListenerWrapper(retryingWrapper{})) {
				*wrappers = append(*wrappers, retryingWrapper{}) // Caddy appends the configured ones later.
			}
		}
	}
}

// privateField returns a field of the server that owner points to. If a later version lacks the field, it
// logs a warning, and returns a zero value that belongs to nothing.
func privateField[T any](owner any, name string, log *zap.Logger) *T {
	server := reflect.ValueOf(owner).Elem()
	field := server.FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		log.Warn("a lock port will stop accepting for good if the file descriptors run out: build with the versions of Caddy and caddy-l4 in caddylock's go.mod",
			zap.String("event", "accept-unprotected"), zap.String("missing", server.Type().String()+"."+name))
		return new(T)
	}
	return (*T)(field.Addr().UnsafePointer())
}

// listenRetrying is the [caddy.ListenerFunc] of retryingNetwork.
func listenRetrying(ctx context.Context, _, host, ports string, offset uint, config net.ListenConfig) (any, error) {
	first, _, _ := strings.Cut(ports, "-")
	port, err := strconv.ParseUint(first, 10, 16)
	if err != nil {
		return nil, err
	}

	addr := caddy.NetworkAddress{StartPort: uint(port) + offset, EndPort: uint(port) + offset}
	addr.Network, addr.Host, _ = strings.Cut(host, "/")
	opened, err := addr.Listen(ctx, 0, config)
	if listener, ok := opened.(net.Listener); ok {
		return retryingWrapper{}.WrapListener(listener), err
	}
	return opened, err
}

type retryingWrapper struct{}

// WrapListener implements [caddy.ListenerWrapper].
func (retryingWrapper) WrapListener(l net.Listener) net.Listener {
	return &retryingListener{Listener: l, log: caddy.Log().Named("lock")}
}

// retryingListener fails to accept only once it is closed. One goroutine at a time may call Accept.
type retryingListener struct {
	net.Listener
	log *zap.Logger
	// closed is needed where Caddy shares a socket between configurations, and only pretends to close it.
	closed   atomic.Bool
	warnedAt time.Time
}

func (l *retryingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err == nil || l.closed.Load() || errors.Is(err, net.ErrClosed) {
			return conn, err
		}
		if time.Since(l.warnedAt) >= time.Minute {
			l.warnedAt = time.Now()
			logline.Printable(l.log).Warn("cannot accept connections: new clients wait until that works again",
				zap.String("event", "accept-failed"), zap.Error(err))
		}
		time.Sleep(acceptPause)
	}
}

func (l *retryingListener) Close() error {
	l.closed.Store(true)
	return l.Listener.Close()
}
