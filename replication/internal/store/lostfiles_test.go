//go:build unix

package store_test

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// Older copies take the place of the directories, and all nodes crash before they have written their logs there.
func TestVotersThatCrashBeforeRewritingTheirMovedLogsDoNotVote(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "quorum")
		resume := make(chan struct{})
		for _, n := range s.nodes {
			core, logs := observer.New(zap.WarnLevel)
			n.Log = zap.New(core)
			n.Go = func(work func()) {
				delayed := logs.FilterField(zap.String("event", "journal-displaced")).Len() > 0
				go func() {
					if delayed {
						<-resume
					}
					work()
				}()
			}
		}
		s.serve("data")
		s.acquire("first")
		s.each(func(t *testing.T, path func(string) string) { copyApart(t, path("data"), path("older")) })
		s.acquire("last")

		s.each(func(t *testing.T, path func(string) string) {
			must(t, os.RemoveAll(path("data")))
			must(t, os.Rename(path("older"), path("data")))
		})
		time.Sleep(2 * time.Second)
		s.each(func(t *testing.T, path func(string) string) { copyDir(t, path("data"), path("other")) })
		close(resume)
		s.kill()
		s.each(func(t *testing.T, path func(string) string) { // The directory stays, or it would count as a copy.
			for name := range contentOf(t, path("data")) {
				must(t, os.Remove(path("data")+name))
			}
			copyDir(t, path("other"), path("data"))
		})

		s.start("data")
		if got, status := s.outcome(), s.nodes[0].Node.Status().Quorum; got != waits || !strings.Contains(status.Trouble, "was moved") {
			t.Errorf("the next start %s, and reports %+v", got, status)
		}
	})
}

// The standby takes over in a partition, from a copy of the same generation that lacks the last lock.
func TestUnsavedLocksThatNoPeerHasAreReportedAsLost(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			s := newMountedSite(t, mode)
			s.stop()
			var isCut atomic.Bool
			for _, n := range s.nodes {
				dial := n.Dial
				n.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					if isCut.Load() && addr != n.Addr {
						return nil, os.ErrDeadlineExceeded
					}
					return dial(ctx, addr)
				}
			}
			s.serve("mount")

			isCut.Store(true)
			for _, n := range s.nodes {
				n.DropConns()
			}
			time.Sleep(2 * time.Second)
			s.acquire("last")
			s.mountAt(0, "other")
			time.Sleep(2 * time.Second)
			s.nodes[0].Kill()

			isCut.Store(false)
			s.startNode(0, "mount")
			if got := s.outcome(); got != "serves in doubt" {
				t.Errorf("the cluster %s", got)
			}
		})
	}
}

func TestTokensGrowAfterAStartOnTheDataThatReplacedTheNodesOwn(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newMountedSite(t, "single")
		newToken := func() uint64 {
			hosttest.AwaitSettled(t, s.nodes[0])
			c := s.nodes[0].Caller()
			defer c.HangUp()
			token, err := strconv.ParseUint(c.Acquire("1", "k"), 10, 64)
			must(t, err)
			return token
		}
		// Each start takes a generation, which so gets ahead of the clock by more than the leases last.
		for range 2 * siteLease / time.Second {
			s.stop()
			s.serve("mount")
		}
		before := newToken()
		s.mountAt(0, "other")
		time.Sleep(2 * time.Second)
		s.kill()

		time.Sleep(siteLease)
		s.start("mount")
		if after := newToken(); after <= before {
			t.Errorf("got the token %d after %d", after, before)
		}
	})
}
