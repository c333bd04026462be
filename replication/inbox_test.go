package replication

import (
	"bytes"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestInboxGrowsAndShrinksWithLoad(t *testing.T) {
	t.Parallel()
	in := newInbox()
	defer in.close()
	var sent, got bytes.Buffer
	for i, comes := range []int{10, wire.MaxLine, 3 * wire.MaxLine, wire.MaxLine - 1, 5, wire.MaxLine, 0} {
		part := bytes.Repeat([]byte{byte('a' + i)}, min(comes, len(in.buf)-in.filled))
		sent.Write(part)
		in.filled += copy(in.buf[in.filled:], part)
		much := in.filled >= wire.MaxLine
		used := in.filled - in.filled/10 // leave a partial line
		got.Write(in.buf[:used])
		if in.drop(used, DefaultOptions().MaxOutbox); (len(in.buf) > wire.MaxLine) != much {
			t.Errorf("step %d: after %d bytes, got an unexpected buffer size %d", i, len(part), len(in.buf))
		}
	}
	got.Write(in.buf[:in.filled])
	if !bytes.Equal(got.Bytes(), sent.Bytes()) {
		t.Error("the inbox changed the bytes")
	}
}

func TestLineLimitAppliesToLargeReads(t *testing.T) {
	t.Parallel()
	for length, want := range map[int]string{
		wire.MaxLine:     "E malformed key too long",
		wire.MaxLine + 1: "E malformed " + string(wire.ErrLineTooLong),
	} {
		p := startedHost(t).connect()
		// The pings grow the inbox, so that the line arrives in one read.
		pings := strings.Repeat("P\n", 2*wire.MaxLine)
		line := "Q " + strings.Repeat("k", length-len("Q \n"))
		// The node may stop reading at the malformed line.
		go func() { _, _ = p.sock.Write([]byte(pings + line + "\n")) }()
		for range 2 * wire.MaxLine {
			if got := p.receive(); got != "P" {
				t.Fatalf("got %q, want P", got)
			}
		}
		if got := p.receive(); got != want {
			t.Errorf("line of %d bytes: got %.50q, want %q", length, got, want)
		}
	}
}

// The outbox must hold the replies to all requests of one read.
func TestReadingClientNeverOverflowsOutbox(t *testing.T) {
	t.Parallel()
	for _, most := range []int{LeastMaxOutbox, longestAnswers * largeInbox} {
		h := newHost(t)
		h.options.MaxOutbox = most
		h.start()
		p := newCaller(t, dialTCP(t, h.listen()))
		const requests = 1 << 15
		go p.send(strings.Repeat("Q k\n", requests-1) + "Q k")
		for i := range requests {
			if got := p.receive(); !strings.HasPrefix(got, "Q ") {
				t.Fatalf("max_outbox %d, reply %d: got %q, want Q", most, i, got)
			}
		}
	}
}
