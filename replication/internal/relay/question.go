package relay

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/caddylock/caddylock/internal/peer"
)

// Ask sends a question to a peer, and returns all that the peer writes. A release that knows no
// questions skips it, and so sees a client that leaves without a request.
//
// Each question has a relay of its own, so that a large answer delays no front end's requests.
func (d *Dialer) Ask(ctx context.Context, addr string, question []byte) ([]byte, error) {
	d.mu.Lock()
	config := d.config
	d.mu.Unlock()

	conn, err := peer.DialRelay(ctx, config, addr)
	if errors.Is(err, peer.ErrNoRelays) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	m := newMux(conn)
	go m.run(func(uint64, []byte) {})
	defer m.close()
	defer context.AfterFunc(ctx, m.close)()

	s, err := m.add(1, conn.RemoteAddr(), func() {})
	if err != nil {
		return nil, err
	}
	encoded, _ := json.Marshal(header{Question: question}) // Its fields cannot fail.
	_ = m.send(frameOpen, s.id, encoded)                   // After an error, the relay has ended.
	_ = s.CloseWrite()

	answer, err := io.ReadAll(s)
	if m.find(s.id) == nil {
		return nil, errRelayEnded
	}
	return answer, err
}

// answerQuestion stops working on the answer when the dialler gives up.
func (s *Server) answerQuestion(to *stream, question []byte) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-to.mux.ended:
			cancel()
		case <-ctx.Done():
		}
	}()

	_, _ = to.Write(s.Answer(ctx, question))
}
