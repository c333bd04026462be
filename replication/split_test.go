package replication

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// conversation contains many kinds of requests and a malformed line.
const conversation = "H anna............ 1\r\nA#1 30 0 orders/42\nQ orders/42\nA 0.5 try  two words \n" +
	"C#2 1 orders/42\nX 9\nP#18446744073709551615\r\nA 0 0 refused\nR 5 free\nnonsense\nA 30 0 never\n"

// replies writes the pieces to a new node one by one and returns its replies. Virtual time makes
// the tokens reproducible.
func replies(t *testing.T, pieces ...string) (lines []string) {
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.connectAsync()
		for _, piece := range pieces {
			c.write(piece)
			synctest.Wait()
		}
		lines = c.take()
		h.check()
		if !c.isDisconnected() {
			t.Error("the connection is still open after a malformed line")
		}
	})
	return lines
}

func TestSplitInputGetsSameReplies(t *testing.T) {
	t.Parallel()
	whole := replies(t, conversation)
	if len(whole) != 10 || !strings.HasPrefix(whole[9], "E malformed ") {
		t.Fatalf("got %q, want 10 replies ending in E malformed", whole)
	}
	want := strings.Join(whole, "\n")
	for i := 1; i < len(conversation); i++ {
		if got := strings.Join(replies(t, conversation[:i], conversation[i:]), "\n"); got != want {
			t.Fatalf("split at byte %d:\n%s\nwant:\n%s", i, got, want)
		}
	}
}

func TestBytewiseInputGetsSameReplies(t *testing.T) {
	t.Parallel()
	want := strings.Join(replies(t, conversation), "\n")
	if got := strings.Join(replies(t, strings.Split(conversation, "")...), "\n"); got != want {
		t.Fatalf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestServeClearsEarlierDeadline(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		client, server := newPipe()
		_ = server.SetDeadline(time.Now().Add(3 * time.Second))
		h.serve(server)
		c := h.newAsyncCaller(client)
		time.Sleep(time.Hour)
		c.write("P\n")
		synctest.Wait()
		if line, _ := c.next(); line != "P" {
			t.Errorf("after an hour: got %q, want P", line)
		}
	})
}
