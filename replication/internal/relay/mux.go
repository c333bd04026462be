package relay

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/caddylock/caddylock/replication/internal/session"
)

// The kinds of frames.
const (
	frameOpen byte = iota + 1
	frameData
	frameEnd
	framePing
)

const (
	frameHeaderBytes = 1 + 8 + 4
	// maxBacklog is how many unsent bytes end a relay. A client that resends 10,000 acquires of the
	// longest key needs a third of it.
	maxBacklog = 32 << 20
	// maxKeptBuffer is the largest buffer that is used again.
	maxKeptBuffer = 64 << 10

	pingInterval = 3 * time.Second
	// silenceTimeout ends a relay whose other side is frozen or cut off.
	silenceTimeout = 15 * time.Second
	// stallTimeout is how long a stream with a full buffer may take to accept a frame.
	stallTimeout = 5 * time.Second
	// flushTimeout bounds the writing of the last frames.
	flushTimeout = 250 * time.Millisecond
)

var errRelayEnded = errors.New("the connection has ended")

// mux is one side of a relay. Its methods may be called concurrently.
type mux struct {
	conn net.Conn
	// wake tells the writer of new output, or of the end.
	wake chan struct{}
	// ended is closed when the relay ends, and flushed when its last frame is written.
	ended, flushed chan struct{}

	mu  sync.Mutex
	out []byte
	// streams is nil once the relay has ended.
	streams map[uint64]*stream
}

func newMux(conn net.Conn) *mux {
	return &mux{
		conn: conn, streams: make(map[uint64]*stream),
		wake: make(chan struct{}, 1), ended: make(chan struct{}), flushed: make(chan struct{}),
	}
}

// run serves the relay until it ends, and closes its connection. It calls opened for each stream
// that the other side opens. opened must not block.
func (m *mux) run(opened func(id uint64, header []byte)) {
	var writer sync.WaitGroup
	writer.Go(m.writeFrames)
	m.readFrames(opened)
	m.close()
	writer.Wait()
}

func (m *mux) readFrames(opened func(id uint64, header []byte)) {
	in, head, small := bufio.NewReader(m.conn), make([]byte, frameHeaderBytes), make([]byte, maxKeptBuffer)
	for {
		_ = m.conn.SetReadDeadline(time.Now().Add(silenceTimeout))
		if _, err := io.ReadFull(in, head); err != nil {
			return
		}
		kind, id, size := head[0], binary.BigEndian.Uint64(head[1:]), binary.BigEndian.Uint32(head[9:])
		if size > maxBacklog {
			return
		}
		payload := append(small[:0], make([]byte, size)...)
		if _, err := io.ReadFull(in, payload); err != nil {
			return
		}
		switch s := m.find(id); {
		case kind == frameOpen && s == nil:
			opened(id, payload)
		case kind == frameData && s != nil:
			s.deliver(payload)
		case kind == frameEnd && s != nil:
			_ = s.feed.CloseWrite()
		}
	}
}

// writeFrames writes the frames of all streams together, because a write costs more than a request.
func (m *mux) writeFrames() {
	defer func() { _ = m.conn.Close() }()
	defer close(m.flushed)
	defer m.close()
	pings := time.NewTicker(pingInterval)
	defer pings.Stop()
	var out []byte
	for ended := false; !ended; {
		select {
		case <-m.wake:
		case <-pings.C:
			_ = m.send(framePing, 0, nil)
			continue
		}
		if cap(out) > maxKeptBuffer {
			out = nil
		}
		m.mu.Lock()
		out, m.out, ended = m.out, out[:0], m.streams == nil
		m.mu.Unlock()
		if _, err := m.conn.Write(out); err != nil {
			return
		}
		pings.Reset(pingInterval) // Any frame shows that this side is alive.
	}
}

// send queues a frame.
func (m *mux) send(kind byte, id uint64, payload []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.out)+len(payload) > maxBacklog {
		m.closeLocked()
	}
	if m.streams == nil {
		return io.ErrClosedPipe
	}
	m.out = binary.BigEndian.AppendUint64(append(m.out, kind), id)
	m.out = append(binary.BigEndian.AppendUint32(m.out, uint32(len(payload))), payload...)
	m.wakeWriter()
	return nil
}

func (m *mux) wakeWriter() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// close ends all streams, which can still read what has arrived. It does not block.
func (m *mux) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closeLocked()
}

func (m *mux) closeLocked() {
	if m.streams == nil {
		return
	}
	for _, s := range m.streams {
		_ = s.feed.Close()
	}
	m.streams = nil
	close(m.ended)
	_ = m.conn.SetWriteDeadline(time.Now().Add(flushTimeout))
	m.wakeWriter()
}

// add registers a stream. onClose is called once, when the stream is closed, unless add fails.
func (m *mux) add(id uint64, remote net.Addr, onClose func()) (*stream, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.streams == nil {
		return nil, errRelayEnded
	}
	s := &stream{mux: m, id: id, onClose: onClose}
	s.feed, s.PipeEnd = session.NewPipe(remote, m.conn.LocalAddr())
	m.streams[id] = s
	return s, nil
}

func (m *mux) find(id uint64) *stream {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.streams[id]
}

func (m *mux) remove(id uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.streams, id)
}
