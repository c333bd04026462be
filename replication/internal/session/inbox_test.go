package session

import (
	"bytes"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/config"
)

func TestInboxGrowsAndShrinksWithLoad(t *testing.T) {
	t.Parallel()
	in := newInbox()
	defer in.release()
	var sent, got bytes.Buffer
	for i, size := range []int{10, wire.MaxLine, 3 * wire.MaxLine, wire.MaxLine - 1, 5, wire.MaxLine, 0} {
		part := bytes.Repeat([]byte{byte('a' + i)}, min(size, len(in.buf)-in.filled))
		sent.Write(part)
		in.filled += copy(in.buf[in.filled:], part)
		wantLarge := in.filled >= wire.MaxLine
		used := in.filled - in.filled/10 // leave a partial line
		got.Write(in.buf[:used])
		if in.consume(used, config.DefaultOptions().MaxOutbox); (len(in.buf) > wire.MaxLine) != wantLarge {
			t.Errorf("step %d: after %d bytes, got an unexpected buffer size %d", i, len(part), len(in.buf))
		}
	}
	got.Write(in.buf[:in.filled])
	if !bytes.Equal(got.Bytes(), sent.Bytes()) {
		t.Error("the inbox changed the bytes")
	}
}
