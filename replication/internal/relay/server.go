package relay

import (
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/session"
)

// header describes a new stream. Later releases may add fields.
type header struct {
	Addr        netip.AddrPort      `json:"addr,omitzero"`
	Certificate *clientcert.Encoded `json:"certificate,omitempty"`
	// Probe marks a stream without a client. The server sends one byte if it is active, and closes.
	Probe bool `json:"probe,omitempty"`
	// Question marks a stream without a client too. The server sends its answer, and closes.
	Question []byte `json:"question,omitempty"`
}

// Server serves the relays of other nodes. Its methods may be called concurrently.
type Server struct {
	State *service.State
	// ServeClient serves a stream until it ends. The certificate may be nil.
	ServeClient func(conn session.HalfCloser, certificate access.Certificate)
	// Answer answers a question from [Dialer.Ask].
	Answer func(ctx context.Context, question []byte) []byte

	mu sync.Mutex
	// relays has the address of each relay's dialler.
	relays map[*mux]string
	closed bool
}

// Serve serves an authenticated relay from the peer at an address, until it ends.
func (s *Server) Serve(conn net.Conn, from string) {
	m := newMux(conn)
	if !s.add(m, from) {
		return
	}
	m.run(func(id uint64, header []byte) { s.open(m, id, header) })
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.relays, m)
}

func (s *Server) add(m *mux, from string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.relays == nil {
		s.relays = make(map[*mux]string)
	}
	if !s.closed {
		s.relays[m] = from
	}
	return !s.closed
}

func (s *Server) open(m *mux, id uint64, encoded []byte) {
	var h header
	if json.Unmarshal(encoded, &h) != nil {
		m.close()
		return
	}
	stream, err := m.add(id, session.ClientAddr(h.Addr), func() {})
	if err != nil {
		return
	}
	go func() {
		defer func() { _ = stream.Close() }()
		if h.Probe {
			s.answerProbe(stream)
		} else if h.Question != nil {
			s.answerQuestion(stream, h.Question)
		} else if certificate, err := h.Certificate.Decode(); err == nil {
			s.ServeClient(stream, certificate)
		}
	}()
}

func (s *Server) answerProbe(to *stream) {
	if mode := s.State.Mode(); mode == service.Deciding || mode == service.Frozen {
		_, _ = to.Write([]byte{1})
	}
}

// SetPeers ends the relays from all other nodes.
func (s *Server) SetPeers(peers []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for m, from := range s.relays {
		if !slices.Contains(peers, from) {
			m.close()
		}
	}
}

// Close writes the last replies, ends all relays and rejects new ones.
func (s *Server) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for m := range s.relays {
		m.close()
	}
	for m := range s.relays {
		<-m.flushed
	}
}

// Count returns the number of relays.
func (s *Server) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.relays)
}
