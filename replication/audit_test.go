package replication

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
)

// auditedHost starts a node that writes its audit trail to core.
func auditedHost(tb testing.TB, core zapcore.Core) *host {
	h := newHost(tb)
	h.options.Access = officeRules()
	h.audit = zap.New(core)
	h.start()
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
	bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		backup, janitor := h.connect(), h.connect()
		backup.call("H anna............ 1 " + backupToken)
		janitor.call("H bert............ 1 " + janitorToken)
		backup.call("R " + backup.acquire("30", "backup/a") + " backup/a")
		janitor.call("R " + backup.acquire("30", "backup/b") + " backup/b")
		backup.call("A#5 30 0 backup/c")
		backup.call("C 5 backup/c")
		backup.acquire("1", "backup/d")
		time.Sleep(2 * time.Second)
		token, err := strconv.ParseUint(backup.acquire("30", "backup/e"), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.node.ForceReleaseFor("backup/e", token, Requester{User: "olga", Addr: "192.0.2.9:1"}); err != nil {
			t.Fatal(err)
		}
		backup.call("A 30 0 payroll")
		h.options.Access = nil
		h.node.Reconfigure(h.env())
		_, _ = h.node.Handoff(t.Context(), Handover{By: Requester{User: "olga"}})
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		var told []string
		for i, line := range trail.All() {
			fields := line.ContextMap()
			if fields["event"] != line.Message || fields["number"] != fmt.Sprint(i+1) {
				t.Errorf("line %d: got %s %v, want a matching event and number", i+1, line.Message, fields)
			}
			said := line.Message
			for _, name := range []string{"key", "identity", "client", "by_identity", "by_user", "reason"} {
				if fields[name] != nil && fields[name] != "" {
					said += fmt.Sprintf(" %v", fields[name])
				}
			}
			told = append(told, said)
		}
		const anna = " backup anna............"
		want := []string{
			"began", "granted backup/a" + anna, "released backup/a" + anna, "granted backup/b" + anna, "released backup/b" + anna + " janitor",
			"granted backup/c" + anna, "cancelled backup/c" + anna, "granted backup/d" + anna, "expired backup/d" + anna,
			"granted backup/e" + anna, "forced backup/e" + anna + " olga", "denied payroll" + anna + " no-right", "rules", "handoff olga", "ended",
		}
		if !slices.Equal(told, want) {
			t.Errorf("got trail\n%s\nwant\n%s", strings.Join(told, "\n"), strings.Join(want, "\n"))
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
			p := newCaller(t, sock)
			p.call(fmt.Sprintf("H anna.........%03d 1 %s", i, backupToken))
			var lines strings.Builder
			for n := range times {
				fmt.Fprintf(&lines, "A#%d 3600 try backup/%d\nC %d backup/%d\n", n+1, i, n+1, i)
			}
			go func() { _, _ = sock.Write([]byte(lines.String())) }()
			for range 2 * times {
				p.receive()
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
	addr := h.listen()
	done := burst(t, addr, clients, times)
	eventually(t, "clients wait for the disk", func() bool { return one.hasFailed() && h.node.trail.full.Load() })
	waiting := func() int {
		h.node.trail.mu.Lock()
		defer h.node.trail.mu.Unlock()
		return len(h.node.trail.waiting)
	}
	if sock, err := net.Dial("tcp", addr); err != nil {
		t.Error(err)
	} else {
		newCaller(t, sock).expect("P", "P")
	}
	if got := waiting(); got > maxAuditLines+4*clients {
		t.Errorf("got %d queued lines, want about the limit", got)
	}
	one.setFails(false)
	eventually(t, "writing resumes", func() bool { return one.count(auditGranted) > 2000 })
	h.audit = zap.New(otherCore)
	h.node.Reconfigure(h.env())
	select {
	case <-done:
	case <-time.After(testTimeout):
		t.Fatal("the burst timed out")
	}
	if err := h.stop(); err != nil {
		t.Error(err)
	}
	for _, event := range []string{auditGranted, auditCancelled} {
		if got := one.count(event) + other.count(event); got != clients*times {
			t.Errorf("got %d lines for event %s, want %d", got, event, clients*times)
		}
	}
	if one.count(auditInterrupted) == 0 && !strings.Contains(one.text.String(), auditInterrupted) {
		t.Error("the trail does not record the interruption")
	}
}

func TestStuckAuditTrailIsLogged(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		full, core := newDisk()
		full.setFails(true)
		h := auditedHost(t, core)
		time.Sleep(2 * sweepInterval)
		if !h.warned("the audit trail cannot be written: once too much waits, no lock is granted or released until it can") {
			t.Error("no warning about the stuck trail")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := h.node.AwaitAudit(ctx); err == nil {
			t.Error("AwaitAudit returned nil, want an error")
		}
		if err := h.stop(); err != nil {
			t.Error(err)
		}
		if !h.warned("the end of the audit trail is lost: its log does not take it") {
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
	bubble(t, func(t *testing.T) {
		hung := blockedLog{make(chan struct{})}
		defer close(hung.unblock)
		h := auditedHost(t, zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), hung, zap.InfoLevel))
		backup := h.connect()
		backup.call("H anna............ 1 " + backupToken)
		backup.acquire("3600", "backup/a")
		time.Sleep(time.Minute)
		good, core := newDisk()
		h.audit = zap.New(core)
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		if good.count(auditBegan) != 1 || good.count(auditGranted) != 1 {
			t.Errorf("want one began and one granted line in the new log, got\n%s", &good.text)
		}
		if err := h.stop(); err != nil || good.count(auditEnded) != 1 {
			t.Errorf("stop returned %v; want nil and one ended line, got\n%s", err, &good.text)
		}
	})
}

// BenchmarkAudit measures the cost of the audit trail per acquire and release.
func BenchmarkAudit(b *testing.B) {
	for _, audited := range []bool{false, true} {
		b.Run(fmt.Sprint("audit=", audited), func(b *testing.B) {
			h := newHost(b)
			if audited {
				encoder := zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())
				h.audit = zap.New(zapcore.NewCore(encoder, zapcore.AddSync(new(nowhere)), zap.InfoLevel))
			}
			h.start()
			s := h.listen()
			sock, err := net.Dial("tcp", s)
			if err != nil {
				b.Fatal(err)
			}
			p := newCaller(b, sock)
			p.call("H anna............ 1")
			const batch = 100
			var lines strings.Builder
			for i := range batch {
				fmt.Fprintf(&lines, "A#%d 30 try k%d\nC %d k%d\n", i+1, i, i+1, i)
			}
			b.ReportAllocs()
			for b.Loop() {
				_, _ = sock.Write([]byte(lines.String()))
				for range 2 * batch {
					p.receive()
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/pair")
		})
	}
}

type nowhere struct{}

func (nowhere) Write(p []byte) (int, error) { return len(p), nil }

func TestRepeatedDenialsAreSummarized(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		other := h.connect()
		tries := 0
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			backup := h.connect() // a program in a restart loop
			backup.call(fmt.Sprintf("H anna.......%05d 1 %s", tries, backupToken))
			backup.call("A 1 0 payroll")
			backup.hangUp()
			tries++
		}
		other.call("A 1 0 payroll")
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		counted, lines := 0, 0
		for _, line := range trail.FilterMessage(auditDenied).All() {
			fields := line.ContextMap()
			switch count, is := fields["count"].(int64); {
			case fields["identity"] == "":
			case is:
				lines, counted = lines+1, counted+int(count)
			default:
				lines, counted = lines+1, counted+1
			}
		}
		if counted != tries || lines > 10 {
			t.Errorf("got %d denials in %d lines, want %d in at most 10 lines", counted, lines, tries)
		}
		if n := trail.FilterMessage(auditDenied).FilterField(zap.String("identity", "")).Len(); n != 1 {
			t.Errorf("got %d denials for the other client, want 1", n)
		}
	})
}

func TestAuditTrailNamesEveryDeniedKey(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		backup := h.connect()
		backup.call("H anna............ 1 " + backupToken)
		for i := range 3 * maxDeniedKinds {
			backup.call(fmt.Sprintf("A 1 0 payroll/%d", i))
			backup.call(fmt.Sprintf("A 1 0 payroll/%d", i))
		}
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		lines := make(map[any]int)
		for _, line := range trail.All() {
			lines[line.ContextMap()["key"]]++
		}
		for i := range 3 * maxDeniedKinds {
			if n := lines[fmt.Sprintf("payroll/%d", i)]; n != 2 {
				t.Fatalf("got %d lines for payroll/%d, want 2", n, i)
			}
		}
	})
}
