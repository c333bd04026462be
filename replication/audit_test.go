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

// auditedHost returns a machine whose node has an audit trail.
func auditedHost(tb testing.TB, core zapcore.Core) *host {
	h := newHost(tb)
	h.options.Access = officeRules()
	h.audit = zap.New(core)
	h.start()
	return h
}

// disk is a log that can be full, or hang.
type disk struct {
	mu    sync.Mutex
	text  bytes.Buffer
	fails bool
	// room is how many bytes the disk takes before fails counts; failures counts the failed writes.
	room, failures int
}

func newDisk() (*disk, zapcore.Core) {
	d := new(disk)
	return d, zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "msg"}), d, zap.InfoLevel)
}

var errDiskFull = errors.New("no space left on device")

// Write takes a part of a line when it fails, as a disk does.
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

// count returns how many whole lines have an event.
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

func TestTheAuditTrailHasEverythingThatBecomesOfLocks(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		backup, janitor := h.phone(), h.phone()
		backup.ask("H anna............ 1 " + backupToken)
		janitor.ask("H bert............ 1 " + janitorToken)
		backup.ask("R " + backup.acquire("30", "backup/a") + " backup/a")
		janitor.ask("R " + backup.acquire("30", "backup/b") + " backup/b")
		backup.ask("A#5 30 0 backup/c")
		backup.ask("C 5 backup/c")
		backup.acquire("1", "backup/d")
		time.Sleep(2 * time.Second)
		token, err := strconv.ParseUint(backup.acquire("30", "backup/e"), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.node.ForceReleaseFor("backup/e", token, Requester{User: "olga", Addr: "192.0.2.9:1"}); err != nil {
			t.Fatal(err)
		}
		backup.ask("A 30 0 payroll")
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
				t.Errorf("line %d is %s %v", i+1, line.Message, fields)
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
			t.Errorf("the trail is\n%s\nwant\n%s", strings.Join(told, "\n"), strings.Join(want, "\n"))
		}
	})
}

// burst has clients take and give back keys of their own, each as often as it is said.
func burst(t *testing.T, addr string, clients, times int) (ended <-chan struct{}) {
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			sock, err := net.Dial("tcp", addr)
			if err != nil {
				t.Error(err)
				return
			}
			p := newPhone(t, sock)
			p.ask(fmt.Sprintf("H anna.........%03d 1 %s", i, backupToken))
			var lines strings.Builder
			for n := range times {
				fmt.Fprintf(&lines, "A#%d 3600 try backup/%d\nC %d backup/%d\n", n+1, i, n+1, i)
			}
			go func() { _, _ = sock.Write([]byte(lines.String())) }()
			for range 2 * times {
				p.hear()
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

func TestABurstIsWholeInTheAuditTrailOverReloadsAndAFullDisk(t *testing.T) {
	t.Parallel()
	const clients, times = 8, 5000
	one, core := newDisk()
	one.fails, one.room = true, 50_000 // some hundred lines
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
		newPhone(t, sock).expect("P", "P")
	}
	if got := waiting(); got > maxAuditLines+4*clients {
		t.Errorf("%d lines wait for the disk", got)
	}
	one.setFails(false)
	eventually(t, "it goes on", func() bool { return one.count(auditGranted) > 2000 })
	h.audit = zap.New(otherCore)
	h.node.Reconfigure(h.env())
	select {
	case <-done:
	case <-time.After(patience):
		t.Fatal("the burst does not end")
	}
	if err := h.stop(); err != nil {
		t.Error(err)
	}
	for _, event := range []string{auditGranted, auditCancelled} {
		if got := one.count(event) + other.count(event); got != clients*times {
			t.Errorf("%d lines have the event %s, want %d", got, event, clients*times)
		}
	}
	if one.count(auditInterrupted) == 0 && !strings.Contains(one.text.String(), auditInterrupted) {
		t.Error("nothing in the trail says that the disk was full")
	}
}

func TestTheOperatorIsToldOfAnAuditTrailThatIsStuck(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		full, core := newDisk()
		full.setFails(true)
		h := auditedHost(t, core)
		time.Sleep(2 * sweepInterval)
		if !h.warned("the audit trail cannot be written: once too much waits, no lock is granted or released until it can") {
			t.Error("nothing is logged about it")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := h.node.AwaitAudit(ctx); err == nil {
			t.Error("the trail is said to be written")
		}
		if err := h.stop(); err != nil {
			t.Error(err)
		}
		if !h.warned("the end of the audit trail is lost: its log does not take it") {
			t.Error("nothing is logged about its end")
		}
		time.Sleep(time.Second)
	})
}

// hanging is a log that never answers until it is let go.
type hanging struct{ letGo chan struct{} }

func (h hanging) Write(line []byte) (int, error) {
	<-h.letGo
	return len(line), nil
}

func (hanging) Sync() error { return nil }

func TestAReloadHelpsIfTheLogOfTheAuditTrailHangs(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		hung := hanging{make(chan struct{})}
		defer close(hung.letGo)
		h := auditedHost(t, zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), hung, zap.InfoLevel))
		backup := h.phone()
		backup.ask("H anna............ 1 " + backupToken)
		backup.acquire("3600", "backup/a")
		time.Sleep(time.Minute)
		good, core := newDisk()
		h.audit = zap.New(core)
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		if good.count(auditBegan) != 1 || good.count(auditGranted) != 1 {
			t.Errorf("the new log has\n%s", &good.text)
		}
		if err := h.stop(); err != nil || good.count(auditEnded) != 1 {
			t.Errorf("at the end (%v) it has\n%s", err, &good.text)
		}
	})
}

// BenchmarkAudit tells what a pair of acquire and release costs more with an audit trail.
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
			p := newPhone(b, sock)
			p.ask("H anna............ 1")
			const batch = 100
			var lines strings.Builder
			for i := range batch {
				fmt.Fprintf(&lines, "A#%d 30 try k%d\nC %d k%d\n", i+1, i, i+1, i)
			}
			b.ReportAllocs()
			for b.Loop() {
				_, _ = sock.Write([]byte(lines.String()))
				for range 2 * batch {
					p.hear()
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/pair")
		})
	}
}

type nowhere struct{}

func (nowhere) Write(p []byte) (int, error) { return len(p), nil }

func TestAClientThatIsDeniedInALoopFillsNoDisk(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		other := h.phone()
		tries := 0
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			backup := h.phone() // It is a program that is started again and again.
			backup.ask(fmt.Sprintf("H anna.......%05d 1 %s", tries, backupToken))
			backup.ask("A 1 0 payroll")
			backup.hangUp()
			tries++
		}
		other.ask("A 1 0 payroll")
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
			t.Errorf("the audit trail tells of %d denials in %d lines, want %d in 10 lines at most", counted, lines, tries)
		}
		if n := trail.FilterMessage(auditDenied).FilterField(zap.String("identity", "")).Len(); n != 1 {
			t.Errorf("the audit trail has %d denials of the other client, want 1", n)
		}
	})
}

func TestTheAuditTrailNamesEachKeyThatAClientWasDenied(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		h := auditedHost(t, core)
		backup := h.phone()
		backup.ask("H anna............ 1 " + backupToken)
		for i := range 3 * maxDeniedKinds {
			backup.ask(fmt.Sprintf("A 1 0 payroll/%d", i))
			backup.ask(fmt.Sprintf("A 1 0 payroll/%d", i))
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
				t.Fatalf("the audit trail has %d lines for payroll/%d, want 2", n, i)
			}
		}
	})
}
