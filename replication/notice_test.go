package replication

import (
	"testing"
	"testing/synctest"
)

// A starting node can change its generation before it serves.
func TestNoRedirectNoticeWithoutActiveNode(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		client := h.connectAsync()
		client.write("P\n")
		synctest.Wait()
		if got, _ := client.next(); got != "P" {
			t.Fatalf("got %q, want P", got)
		}
		h.node.control.mu.Lock()
		h.node.control.cluster = Cluster{Advertise: "a:7301", Peers: []string{"a:7301", "b:7301"}}
		for _, m := range []mode{{kind: waits}, {kind: parks}, {kind: refuses}} {
			h.node.mode.Store(&m)
			h.node.tellMoved()
		}
		h.node.mode.Store(&mode{kind: redirects, addr: "b:7301", generation: 7})
		h.node.tellMoved()
		h.node.control.cluster = Cluster{}
		h.node.control.mu.Unlock()
		synctest.Wait()
		if got, _ := client.next(); got != "M b:7301 7" {
			t.Errorf("got first notice %q, want the redirect to b", got)
		}
	})
}
