package priority_test

import (
	"errors"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

func TestActiveNodeRejectsMalformedFrames(t *testing.T) {
	t.Parallel()
	waiter := lockcore.Waiting{Key: []byte("k"), Owner: &lockcore.Owner{Client: "anna............"}, Tag: 1, Lease: time.Hour, Left: time.Hour}
	for name, frame := range map[string][]byte{
		"an empty join":            {byte(oplog.Join)},
		"an empty acknowledgement": {byte(oplog.Ack)},
		"a waiter among grants":    oplog.AppendWaiting([]byte{byte(oplog.Grants)}, &waiter),
		"a release of a long key":  oplog.AppendControl(nil, engine.MergeMessage{Released: []engine.Tombstone{{Token: 1, Key: make([]byte, wire.MaxKey+1)}}}),
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			other := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
			if err := other.Events.Frame(other, frame); !errors.Is(err, oplog.ErrMalformed) {
				t.Errorf("Frame returned %v, want ErrMalformed", err)
			}
			h.ConnectAsync().Acquire(t, "30", "k")
		})
	}
}

func TestStandbyRejectsMalformedFramesAndKeepsCopy(t *testing.T) {
	t.Parallel()
	release := oplog.AppendEntry(nil, &oplog.Entry{Kind: oplog.Released, Key: []byte("k0"), Token: lockcore.Token(hosttest.ActiveGeneration, 0, 1)})
	for name, frame := range map[string][]byte{
		"an empty begin":       {byte(oplog.Begin)},
		"an entry after a gap": append(oplog.AppendEntriesHead(nil, hosttest.ActiveGeneration, 4), release...),
		"a repeated index":     append(oplog.AppendEntriesHead(nil, hosttest.ActiveGeneration, 2), release...),
		"a truncated entry":    append(oplog.AppendEntriesHead(nil, hosttest.ActiveGeneration, 3), release[:len(release)-1]...),
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.NewHost(t)
			other := hosttest.StartSyncedStandby(t, h)
			other.SendEntries(t, 2)
			if other.Events.Frame(other, frame) == nil {
				t.Error("the frame was accepted")
			}
			if held, at := h.Node.Stats().Held, h.Node.Status().Position.Index; held != 2 || at != 2 {
				t.Errorf("got %d locks at index %d, want 2 at index 2", held, at)
			}
		})
	}
}
