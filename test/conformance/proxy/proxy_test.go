package proxy

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// record returns a function that lists the reads from conn in brackets, and its end as a dot.
func record(conn net.Conn) func() string {
	reads, text := make(chan string, 100), ""
	go func() {
		buf := make([]byte, 100)
		for n, err := conn.Read(buf); err == nil; n, err = conn.Read(buf) {
			reads <- "[" + string(buf[:n]) + "]"
		}
		reads <- "."
	}()
	return func() string {
		for synctest.Wait(); len(reads) > 0; {
			text += <-reads
		}
		return text
	}
}

func TestActions(t *testing.T) {
	const a, b, c = "[a\n]", "[bb\n]", "[c\n]"
	// The action applies to the second of three lines. Later, the client closes and a thaw follows.
	for name, test := range map[string]struct {
		action                  Action
		client, node, nodeLater string
	}{
		"none":         {nil, "", a + b + c, "."},
		"drop":         {Drop, "", a + c, "."},
		"hold":         {Hold, "", a + c, b + "."},
		"delay":        {Delay(time.Second), "", a, b + c + "."},
		"split":        {Split, "", a + "[b]", "[b][\n]" + c + "."},
		"freeze":       {Freeze, "", a, b + c + "."},
		"cut":          {Cut, ".", a + ".", ""},
		"reset":        {Reset, ".", a + ".", ""},
		"cut after 1":  {CutAfter(1), ".", a + "[b].", ""},
		"cut after -1": {CutAfter(-1), ".", a + "[bb].", ""},
		"reply":        {Reply("no"), "[no\n]", a + c, "."},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &Network{Logf: t.Logf, Fault: func(e Event) Action { return map[string]Action{"bb": test.action}[e.Line] }}
			defer n.Close()
			client, front := net.Pipe()
			node, back := net.Pipe()
			n.add(newConn(n, 1, front, back, nil))
			atClient, atNode := record(client), record(node)
			_, _ = io.WriteString(client, "a\nbb\nc\n")
			if atClient() != test.client || atNode() != test.node {
				t.Errorf("%s: client and node got %q and %q, want %q and %q", name, atClient(), atNode(), test.client, test.node)
			}
			client.Close()
			time.Sleep(time.Minute)
			n.Thaw(All)
			if want := test.node + test.nodeLater; atNode() != want {
				t.Errorf("%s: in the end the node got %q, want %q", name, atNode(), want)
			}
		})
	}
}
