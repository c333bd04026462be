package peer

import (
	"context"
	"net"
	"time"
)

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// tune enables keepalives to detect a dead host, and makes TCP send small frames at once.
func tune(conn net.Conn) {
	if tcp, ok := innermost(conn).(*net.TCPConn); ok {
		_ = tcp.SetKeepAlive(true)
		_ = tcp.SetNoDelay(true)
	}
}

// closeNow closes conn without TLS's close_notify, which blocks if the peer does not read.
func closeNow(conn net.Conn) {
	_ = innermost(conn).Close()
	_ = conn.Close()
}

// innermost unwraps TLS and similar layers.
func innermost(conn net.Conn) net.Conn {
	for range 8 {
		wrapped, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapped.NetConn()
	}
	return conn
}

// interrupt makes reads and writes on conn fail once ctx ends. release cancels that, and reports
// whether it came in time. After release returns, interrupt no longer uses conn.
func interrupt(ctx context.Context, conn net.Conn) (release func() bool) {
	_ = conn.SetDeadline(time.Time{})
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetDeadline(time.Unix(1, 0))
		close(done)
	})
	return func() bool {
		if stop() {
			return true
		}
		<-done
		return false
	}
}
