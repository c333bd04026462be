package relay

import (
	"context"
	"encoding/json"
	"io"
	"slices"

	"github.com/caddylock/caddylock/internal/peer"
)

// Ask sends a question to a peer, and returns all that the peer writes.
//
// A question has a relay to itself, so that a large answer delays no other question and no front end's requests.
// One such relay to each peer stays open for the next question, because a handshake costs more than most answers.
func (d *Dialer) Ask(ctx context.Context, addr string, question []byte) ([]byte, error) {
	d.mu.Lock()
	config, spare := d.config, d.spares[addr]
	delete(d.spares, addr)
	d.mu.Unlock()

	if spare != nil {
		answer, err := d.askOn(ctx, spare, addr, question)
		if err == nil || ctx.Err() != nil {
			return answer, err
		}
		// The peer may have restarted since the last question. A question only reads, so it can be repeated.
	}

	conn, err := peer.DialRelay(ctx, config, addr)
	if err != nil {
		return nil, err
	}
	m := newMux(conn)
	go m.run(func(uint64, []byte) {})
	return d.askOn(ctx, m, addr, question)
}

// askOn keeps m as the peer's spare relay, or ends it. That end makes the peer stop working on the answer.
func (d *Dialer) askOn(ctx context.Context, m *mux, addr string, question []byte) ([]byte, error) {
	stop := context.AfterFunc(ctx, m.close)
	answer, err := m.ask(d.lastID.Add(1), question)
	if !stop() || err != nil || !d.keepSpare(addr, m) {
		m.close()
	}
	return answer, err
}

// keepSpare reports whether it has kept m for the next question to addr.
func (d *Dialer) keepSpare(addr string, m *mux) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped || d.spares[addr] != nil || !slices.Contains(d.config.Peers, addr) {
		return false
	}
	if d.spares == nil {
		d.spares = make(map[string]*mux)
	}
	d.spares[addr] = m
	return true
}

// endSpares ends the spare relays, except those to the given peers. The caller holds mu.
func (d *Dialer) endSpares(except []string) {
	for addr, m := range d.spares {
		if !slices.Contains(except, addr) {
			m.close()
			delete(d.spares, addr)
		}
	}
}

// ask sends a question on a new stream, and reads the answer.
func (m *mux) ask(id uint64, question []byte) ([]byte, error) {
	s, err := m.add(id, m.conn.RemoteAddr(), func() {})
	if err != nil {
		return nil, err
	}
	defer m.remove(id) // The peer ends the stream, and needs no frame about that.

	encoded, _ := json.Marshal(header{Question: question}) // Its fields cannot fail.
	_ = m.send(frameOpen, id, encoded)                     // After an error, the relay has ended.
	answer, err := io.ReadAll(s)
	if m.find(id) == nil {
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
