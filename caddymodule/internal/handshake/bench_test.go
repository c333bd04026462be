package handshake

import (
	"crypto/tls"
	"net"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/test/testca"
)

// BenchmarkHandshakes shows what the turns cost, for one client and for a crowd. The clients share the cores.
func BenchmarkHandshakes(b *testing.B) {
	for name, clients := range map[string]int{"alone": 1, "crowd": 64} {
		b.Run(name+"/at once", func(b *testing.B) { shakeHands(b, clients, func(c net.Conn) net.Conn { return c }) })
		b.Run(name+"/in turns", func(b *testing.B) {
			var q Queue
			shakeHands(b, clients, func(c net.Conn) net.Conn { return q.Pace(c) })
		})
	}
}

func shakeHands(b *testing.B, clients int, wrap func(net.Conn) net.Conn) {
	ca := testca.New()
	serverConfig := &tls.Config{Certificates: []tls.Certificate{ca.Issue("locks")}, SessionTicketsDisabled: true}
	clientConfig := &tls.Config{RootCAs: testca.Pool(ca), ServerName: "locks"}
	dials := make(chan struct{})
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for range dials {
				near, far := net.Pipe()
				served := make(chan error)
				go func() { served <- tls.Server(wrap(far), serverConfig).Handshake() }()
				dialErr := tls.Client(near, clientConfig).Handshake()
				_ = near.Close()
				if err := <-served; err != nil || dialErr != nil {
					b.Errorf("server: %v; client: %v", err, dialErr)
				}
			}
		})
	}
	for range b.N {
		dials <- struct{}{}
	}
	close(dials)
	running.Wait()
}
