package replication

import "testing"

// A handler may be anywhere in a batch when the client gives its connection up. The test passes it
// the rest of the batch afterwards.
func TestGivenUpConnectionIgnoresRequestsAlreadyRead(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	old, other := h.connect(), h.connect()
	old.call("H anna............ 1")
	conn := h.node.clients.byName["anna............"].conns[1]
	token := other.acquire("30", "held")
	old.send("X 1")
	old.receive()
	eventually(t, "the handler has ended", func() bool { return len(h.node.conns.list()) == 1 })

	for _, line := range []string{
		"A#1 30 0 free", "A#2 30 0 held", "R " + token + " held", "K " + token + " 1 held", "C 1 held",
	} {
		conn.handle(h.node.now(), []byte(line))
	}
	other.expect("Q free", "Q 0 0 0 free")
	other.expect("K "+token+" 30 held", "K "+token+" held")
	if _, waiting := h.count(); waiting != 0 {
		t.Errorf("got %d waiters, want 0", waiting)
	}
	h.check()
}

func TestFirstOfSeveralRequestErrorsIsReported(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxKeyBytes = 8
	h.start()
	h.connect().expect("A 99999999 x k", "E A bad-lease k")
	h.connect().expect("A 0 0 a-long-key", "E A bad-key a-long-key")
	h.connect().expect("A 0 x k", "E A bad-lease k")
}
