package eventloop

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

const patience = 30 * time.Second

// tlsPair returns both ends of a TLS connection, after the handshake.
func tlsPair(t *testing.T, version uint16) (here *TLS, there *tls.Conn) {
	t.Helper()
	identity := httptest.NewTLSServer(nil)
	identity.Close()
	conn, socket := tcpPair(t)
	trusting := identity.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trusting.ServerName = "example.com"
	there = tls.Client(socket, trusting)
	_ = there.SetDeadline(time.Now().Add(patience))
	here = WithTLS(conn, func(below net.Conn) *tls.Conn {
		return tls.Server(below, &tls.Config{Certificates: identity.TLS.Certificates, MaxVersion: version})
	})
	done := make(chan error, 1)
	go func() { done <- there.Handshake() }()
	if err := errors.Join(here.Handshake(), <-done); err != nil {
		t.Fatal(err)
	}
	return here, there
}

func moveLayered(t *testing.T, here *TLS) *tlsConn {
	t.Helper()
	moved, ok := Move(here).(*tlsConn)
	if !ok {
		t.Skip("this machine has one core, so there are no event loops")
	}
	t.Cleanup(func() { _ = moved.Close() })
	_ = moved.SetDeadline(time.Now().Add(patience))
	return moved
}

// echo echoes its input from the loop. Like a session, it leaves the loop for writes that block.
func echo(here Conn) {
	buf := make([]byte, 4<<10)
	for open := true; open; {
		var rest []byte
		open = false
		here.Serve(func() (more bool) {
			n, err := here.TryRead(buf)
			rest = buf[here.TryWrite(buf[:n]):n]
			open = err == nil
			return open && len(rest) == 0
		})
		_, err := here.Write(rest)
		open = open && err == nil
	}
	_ = here.CloseWrite()
}

func TestTLSEcho(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]uint16{"TLS 1.2": tls.VersionTLS12, "TLS 1.3": tls.VersionTLS13} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client, there := tlsPair(t, version)
			here := moveLayered(t, client)
			go echo(here)
			random := rand.NewChaCha8([32]byte{})
			sent := make([]byte, 8<<20)
			_, _ = random.Read(sent)
			go func() {
				for rest := sent; len(rest) > 0; {
					part := rest[:min(len(rest), 1+int(random.Uint64()%(40<<10)))]
					// The deadlines detect a stall. The time for all parts depends on the machine.
					_ = here.SetDeadline(time.Now().Add(patience))
					_ = there.SetDeadline(time.Now().Add(patience))
					_, _ = there.Write(part)
					rest = rest[len(part):]
				}
				_ = there.CloseWrite()
			}()
			if got, err := io.ReadAll(there); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("the echo differs: sent %d bytes, got %d, %v", len(sent), len(got), err)
			}
		})
	}
}

// TLS may hold buffered input when the socket moves to a loop, and when Serve returns.
func TestTLSBufferedInputIsServed(t *testing.T) {
	t.Parallel()
	client, there := tlsPair(t, tls.VersionTLS13)
	for _, word := range []string{"a", "b", "c"} {
		if _, err := io.WriteString(there, word); err != nil {
			t.Fatal(err)
		}
	}
	buf := make([]byte, 1)
	if _, err := io.ReadFull(client, buf); err != nil || string(buf) != "a" {
		t.Fatalf("got %q, %v; want a", buf, err)
	}
	here := moveLayered(t, client)
	_ = here.SetReadDeadline(time.Unix(1, 0)) // Prevent further reads from the socket.
	for _, want := range []string{"b", "c"} {
		here.Serve(func() (more bool) {
			n, err := here.TryRead(buf)
			return n == 0 && err == nil
		})
		if string(buf) != want {
			t.Fatalf("got %q, want %q", buf, want)
		}
	}
}

// fill writes until the socket is full. It returns the number of bytes written, and the bytes with
// which the next write must begin.
func fill(here *tlsConn) (sent int, rest []byte) {
	part := bytes.Repeat([]byte("x"), 100_000)
	for {
		n := here.TryWrite(part)
		sent += n
		if n < len(part) {
			return sent, part[n:]
		}
	}
}

func TestTLSPartialWriteResumes(t *testing.T) {
	t.Parallel()
	client, there := tlsPair(t, tls.VersionTLS13)
	here := moveLayered(t, client)
	sent, rest := fill(here)
	n := here.TryWrite(rest) // The socket is full, unless a late acknowledgement has made room.
	sent, rest = sent+n, rest[n:]
	if got, err := io.CopyN(io.Discard, there, int64(sent)); err != nil {
		t.Fatalf("%d bytes were reported as written, but %d arrived: %v", sent, got, err)
	}
	want := len(rest) + len("the end")
	written := make(chan error, 1)
	go func() {
		_, err := here.Write(append(rest, "the end"...))
		written <- errors.Join(err, here.CloseWrite())
	}()
	got, err := io.ReadAll(there)
	if err != nil || len(got) != want || !bytes.HasSuffix(got, []byte("the end")) {
		t.Errorf("got %d more bytes, want %d; %v", len(got), want, err)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

func TestTLSWriteDeadline(t *testing.T) {
	t.Parallel()
	client, there := tlsPair(t, tls.VersionTLS13)
	here := moveLayered(t, client)
	_ = here.SetWriteDeadline(time.Unix(1, 0))
	if n := here.TryWrite([]byte("after it")); n != 0 {
		t.Errorf("%d bytes were written after the deadline", n)
	}
	_ = here.SetWriteDeadline(time.Now().Add(patience))
	write, got := "after it", make([]byte, len("after it"))
	if _, err := io.WriteString(here, write); err != nil {
		t.Errorf("Write after the deadline was extended: %v", err)
	}
	if _, err := io.ReadFull(there, got); err != nil || string(got) != write {
		t.Errorf("got %q, want %q; %v", got, write, err)
	}
	_, rest := fill(here)
	rest = append(rest, make([]byte, 64<<20)...) // A late acknowledgement can still make room for some of it.
	_ = here.SetWriteDeadline(time.Now().Add(time.Millisecond))
	for range 2 { // A record is incomplete, so the error is permanent.
		var timeout net.Error
		if _, err := here.Write(rest); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Errorf("Write returned %v, want a timeout", err)
		}
		_ = here.SetWriteDeadline(time.Now().Add(patience))
	}
}

// Without close_notify, the other end must assume that the stream was truncated.
func TestTLSCloseNotifyPassesFullSocket(t *testing.T) {
	t.Parallel()
	client, there := tlsPair(t, tls.VersionTLS13)
	here := moveLayered(t, client)
	fill(here)
	go func() { _, _ = io.Copy(io.Discard, there.NetConn()) }()
	if err := here.CloseWrite(); err != nil {
		t.Error(err)
	}
	if len(here.unsent) > 0 {
		t.Errorf("%d bytes are unsent after CloseWrite, want 0", len(here.unsent))
	}
}

func TestTLSPartialWriteMustBeResumed(t *testing.T) {
	t.Parallel()
	client, there := tlsPair(t, tls.VersionTLS13)
	here := moveLayered(t, client)
	fill(here)
	go func() { _, _ = io.Copy(io.Discard, there) }()
	if _, err := io.WriteString(here, "something else"); !errors.Is(err, errWriteNotResumed) {
		t.Errorf("Write returned %v, want errWriteNotResumed", err)
	}
}

// Key updates let a client cause output without sending a request.
func TestTLSKeyUpdatesAreBounded(t *testing.T) {
	t.Parallel()
	client, there := tlsPair(t, tls.VersionTLS13)
	here := moveLayered(t, client)
	answer := func() (err error) {
		for range maxUnflushedRecords {
			_, writeErr := rawConn{here}.Write([]byte("x"))
			err = errors.Join(err, writeErr)
		}
		return err
	}
	for range 2 {
		if err := answer(); err != nil {
			t.Errorf("between two replies: %v", err)
		}
		if n := here.TryWrite([]byte("reply")); n != len("reply") {
			t.Errorf("TryWrite wrote %d bytes, want the whole reply", n)
		}
	}
	_ = there.NetConn().Close()
	if err := errors.Join(answer(), answer()); !errors.Is(err, errKeyUpdates) {
		t.Errorf("without a reply: got %v, want errKeyUpdates", err)
	}
}

// Over TLS, Serve makes its first call outside the loop, which may be blocked in epoll.
func TestTLSDeferredRunsWithoutInput(t *testing.T) {
	t.Parallel()
	client, _ := tlsPair(t, tls.VersionTLS13)
	here := moveLayered(t, client)
	called := make(chan struct{})
	here.Serve(func() (more bool) {
		here.Defer(Call(func() { close(called) }))
		return false
	})
	await(t, called)
}
