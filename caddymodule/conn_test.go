package caddymodule

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"
)

// An event loop can only serve a connection with TLS if it finds its socket.
func TestLayersFindsSocketBeneathTLS(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	defer here.Close()
	defer there.Close()
	config := new(tls.Config)
	plain := layer4.WrapConnection(here, nil, zap.NewNop())
	if above, _ := (nodeConn{plain}).Layers(); above != nil {
		t.Error("plain connection: got a TLS layer, want nil")
	}
	once := tls.Server(plain, config)
	secured := plain.Wrap(once)
	for name, s := range map[string]nodeConn{"": {secured}, " in another layer4 connection": {secured.Wrap(secured)}} {
		if above, below := s.Layers(); above != once || below != &plain.Conn {
			t.Errorf("TLS%s: found %p above %p, want %p above %p", name, above, below, once, &plain.Conn)
		}
	}
	twice := nodeConn{secured.Wrap(tls.Server(secured, config))}
	if above, _ := twice.Layers(); above != nil {
		t.Error("nested TLS: got a TLS layer, want nil")
	}
}
