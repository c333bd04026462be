package audit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// auditedHost starts a node that writes its audit trail to core.
func auditedHost(tb testing.TB, core zapcore.Core) *hosttest.Host {
	h := hosttest.NewHost(tb)
	h.Options.Access = hosttest.OfficeRules()
	h.Audit = zap.New(core)
	h.Start()
	return h
}

// disk is a log destination that can run out of space.
type disk struct {
	mu    sync.Mutex
	text  bytes.Buffer
	fails bool
	// Writes succeed until the disk holds room bytes, even if fails is set. failures counts the
	// failed writes.
	room, failures int
}

func newDisk() (*disk, zapcore.Core) {
	d := new(disk)
	return d, zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "msg"}), d, zap.InfoLevel)
}

var errDiskFull = errors.New("no space left on device")

// Write stores part of the line when it fails, as a real disk does.
func (d *disk) Write(line []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.fails && d.text.Len() >= d.room {
		d.failures++
		d.text.Write(line[:len(line)/2])
		return len(line) / 2, errDiskFull
	}
	return d.text.Write(line)
}

func (*disk) Sync() error { return nil }

func (d *disk) setFails(fails bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fails = fails
}

func (d *disk) hasFailed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failures > 0
}

// count returns the number of complete lines for event.
func (d *disk) count(event string) (lines int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for line := range strings.Lines(d.text.String()) {
		if strings.HasPrefix(line, `{"msg":"`+event+`",`) && strings.Count(line, `"msg"`) == 1 && strings.HasSuffix(line, "\n") {
			lines++
		}
	}
	return lines
}

func TestAuditTrailRecordsEveryLockEvent(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		backup, janitor := h.Connect(), h.Connect()
		backup.Call("H anna............ 1 " + hosttest.BackupToken)
		janitor.Call("H bert............ 1 " + hosttest.JanitorToken)
		backup.Call("R " + backup.Acquire("30", "backup/a") + " backup/a")
		janitor.Call("R " + backup.Acquire("30", "backup/b") + " backup/b")
		backup.Call("A#5 30 0 backup/c")
		backup.Call("C 5 backup/c")
		backup.Acquire("1", "backup/d")
		time.Sleep(2 * time.Second)
		token, err := strconv.ParseUint(backup.Acquire("30", "backup/e"), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.Node.ForceReleaseFor("backup/e", token, replication.Requester{User: "olga", Addr: "192.0.2.9:1"}); err != nil {
			t.Fatal(err)
		}
		backup.Call("A 30 0 payroll")
		h.Options.Access = nil
		h.Reload()
		_, _ = h.Node.Handoff(t.Context(), replication.HandoffRequest{By: replication.Requester{User: "olga"}})
		h.MustStop()
		var got []string
		for i, line := range trail.All() {
			fields := line.ContextMap()
			if fields["event"] != line.Message || fields["number"] != fmt.Sprint(i+1) {
				t.Errorf("line %d: got %s %v, want a matching event and number", i+1, line.Message, fields)
			}
			summary := line.Message
			for _, name := range []string{"key", "identity", "client", "by_identity", "by_user", "reason"} {
				if fields[name] != nil && fields[name] != "" {
					summary += fmt.Sprintf(" %v", fields[name])
				}
			}
			got = append(got, summary)
		}
		const anna = " backup anna............"
		want := []string{
			"began", "granted backup/a" + anna, "released backup/a" + anna, "granted backup/b" + anna, "released backup/b" + anna + " janitor",
			"granted backup/c" + anna, "cancelled backup/c" + anna, "granted backup/d" + anna, "expired backup/d" + anna,
			"granted backup/e" + anna, "forced backup/e" + anna + " olga", "denied payroll" + anna + " no-right", "rules", "handoff olga", "ended",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got trail\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

// burst starts clients that each acquire and cancel their own key the given number of times.
func burst(t *testing.T, addr string, clients, times int) (ended <-chan struct{}) {
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			sock, err := net.Dial("tcp", addr)
			if err != nil {
				t.Error(err)
				return
			}
			c := nodetest.NewCaller(t, sock)
			c.Call(fmt.Sprintf("H anna.........%03d 1 %s", i, hosttest.BackupToken))
			var lines strings.Builder
			for n := range times {
				fmt.Fprintf(&lines, "A#%d 3600 try backup/%d\nC %d backup/%d\n", n+1, i, n+1, i)
			}
			go func() { _, _ = sock.Write([]byte(lines.String())) }()
			for range 2 * times {
				c.Receive()
			}
		})
	}
	done := make(chan struct{})
	go func() {
		all.Wait()
		close(done)
	}()
	return done
}

func TestAuditTrailSurvivesFullDiskAndReload(t *testing.T) {
	t.Parallel()
	const clients, times = 8, 5000
	one, core := newDisk()
	one.fails, one.room = true, 50_000 // a few hundred lines
	other, otherCore := newDisk()
	h := auditedHost(t, core)
	addr := h.Listen()
	done := burst(t, addr, clients, times)
	poll.Until(t, "clients wait for the disk", func() bool { return one.hasFailed() && h.Node.Parts().Trail.Full() })
	if sock, err := net.Dial("tcp", addr); err != nil {
		t.Error(err)
	} else {
		nodetest.NewCaller(t, sock).Expect("P", "P")
	}
	if written, added := h.Node.Parts().Trail.Progress(); added-written > audit.MaxPending+4*clients {
		t.Errorf("got %d queued lines, want about the limit", added-written)
	}
	one.setFails(false)
	poll.Until(t, "writing resumes", func() bool { return one.count("granted") > 2000 })
	h.Audit = zap.New(otherCore)
	h.Reload()
	for finished := false; !finished; {
		_, before := h.Node.Parts().Trail.Progress()
		select {
		case <-done:
			finished = true
		case <-time.After(poll.Timeout):
			if _, added := h.Node.Parts().Trail.Progress(); added == before {
				t.Fatal("the burst has stalled")
			}
		}
	}
	h.MustStop()
	for _, event := range []string{"granted", "cancelled"} {
		if got := one.count(event) + other.count(event); got != clients*times {
			t.Errorf("got %d lines for event %s, want %d", got, event, clients*times)
		}
	}
	if one.count("interrupted") == 0 && !strings.Contains(one.text.String(), "interrupted") {
		t.Error("the trail does not record the interruption")
	}
}

func TestStuckAuditTrailIsLogged(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		full, core := newDisk()
		full.setFails(true)
		h := auditedHost(t, core)
		time.Sleep(2 * session.HousekeepingInterval)
		if !h.Warned("audit-stuck") {
			t.Error("no warning about the stuck trail")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := h.Node.AwaitAudit(ctx); err == nil {
			t.Error("AwaitAudit returned nil, want an error")
		}
		h.MustStop()
		if !h.Warned("audit-lost") {
			t.Error("no warning about the lost lines")
		}
		time.Sleep(time.Second)
	})
}

// blockedLog blocks every write until unblock is closed.
type blockedLog struct{ unblock chan struct{} }

func (h blockedLog) Write(line []byte) (int, error) {
	<-h.unblock
	return len(line), nil
}

func (blockedLog) Sync() error { return nil }

func TestReloadReplacesBlockedAuditLog(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		hung := blockedLog{make(chan struct{})}
		defer close(hung.unblock)
		h := auditedHost(t, zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), hung, zap.InfoLevel))
		backup := h.Connect()
		backup.Call("H anna............ 1 " + hosttest.BackupToken)
		backup.Acquire("3600", "backup/a")
		time.Sleep(time.Minute)
		good, core := newDisk()
		h.Audit = zap.New(core)
		h.Reload()
		time.Sleep(2 * session.HousekeepingInterval)
		if good.count("began") != 1 || good.count("granted") != 1 {
			t.Errorf("want one began and one granted line in the new log, got\n%s", &good.text)
		}
		if err := h.Stop(); err != nil || good.count("ended") != 1 {
			t.Errorf("stop returned %v; want nil and one ended line, got\n%s", err, &good.text)
		}
	})
}
