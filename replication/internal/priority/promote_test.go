package priority

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

type noticeRecorder struct {
	engine.Clients
	notices []string
}

func (r *noticeRecorder) AnnounceActive(addr string, _ uint64) { r.notices = append(r.notices, addr) }

// While their peers lists differ, two partitioned nodes can have the same place.
func TestNodesWithSamePlaceIssueDistinctTokens(t *testing.T) {
	t.Parallel()
	issued := make(map[uint64]string)
	for _, name := range []string{"10.0.0.1:7301", "10.0.0.2:7301", "lock-c.example.com:7301"} {
		c := &shards.Tokens{OnNearlyFull: func() {}}
		c.Start(1796097600, 0, time.Unix(0, 999*int64(time.Millisecond)), hashName(name))
		for range 100 {
			token := c.Next()
			if other, is := issued[token]; is {
				t.Fatalf("%s and %s have both issued %d", name, other, token)
			}
			issued[token] = name
		}
	}
}

// A starting node can change its generation before it serves.
func TestNoRedirectNoticeWithoutActiveNode(t *testing.T) {
	t.Parallel()
	state, clients := service.NewState(), new(noticeRecorder)
	c := &Controller{
		Base:   engine.Base{Parts: &engine.Parts{State: state, Shards: new(shards.Set), Clients: clients}},
		config: config.Cluster{Advertise: "a:1", Peers: []string{"a:1", "b:1"}},
	}
	for mode, want := range map[service.Mode][]string{
		service.Buffering: nil, service.Frozen: nil, service.Refusing: nil, service.Deciding: {"a:1"},
	} {
		clients.notices = nil
		state.Set(service.Status{Mode: mode})
		if c.announceActive(); !slices.Equal(clients.notices, want) {
			t.Errorf("mode %d: got notices %q, want %q", mode, clients.notices, want)
		}
	}
}
