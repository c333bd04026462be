package commands

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/test/ports"
)

func TestBenchErrorsMapToExitCodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		code int
	}{
		{&load.MovedError{}, cli.ExitUnavailable},
		{&load.RefusedError{}, cli.ExitRefused},
		{&client.UnavailableError{Addrs: []client.AddrError{{Err: &load.RefusedError{}}}}, cli.ExitUnavailable},
		{io.EOF, cli.ExitUnavailable},
		{&net.OpError{Op: "dial", Err: errors.New("refused")}, cli.ExitUnavailable},
		{&tls.CertificateVerificationError{Err: errors.New("unknown authority")}, cli.ExitUnavailable},
		{tls.AlertError(42), cli.ExitUnavailable},
		{errors.New("a reply to nothing"), cli.ExitOther},
	} {
		if got := cli.ExitCode(benchError(load.Workload{Connections: 1, InFlight: 1}, c.err)); got != c.code {
			t.Errorf("%v: got exit code %d, want %d", c.err, got, c.code)
		}
	}
}

// A standby may name an address that the user has not listed.
func TestBenchSendsNoAccessTokenBeyondTheLoopback(t *testing.T) {
	t.Parallel()
	elsewhere := strings.Replace(ports.Free(t), "127.0.0.1", "0.0.0.0", 1) // No loopback address, but it leads here.
	dialer := benchDialer{target{token: "0123456789abcdefghijklmnop"}, time.Minute, slog.New(slog.DiscardHandler)}
	_, err := dialer.dial(t.Context(), elsewhere)
	if cli.ExitCode(err) != cli.ExitRefused || !strings.Contains(err.Error(), "--tls=false") {
		t.Errorf("got %v, want a refusal with its remedy", err)
	}
}

func TestBenchFailsIfHeldLockIsLost(t *testing.T) {
	t.Parallel()
	for fate, want := range map[load.Fate]int{load.Kept: 0, load.Lost: cli.ExitNotHeld, load.GrantedTwice: cli.ExitNotHeld} {
		results := []load.Report{{Interruptions: []load.Interruption{{HeldLock: fate}, {HeldLock: load.Kept}}}, {}}
		if got := cli.ExitCode(lostLocksError(results)); got != want {
			t.Errorf("%s: got exit code %d, want %d", fate, got, want)
		}
	}
}

func TestBenchPrintsInterruptions(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	report := load.Report{Interruptions: []load.Interruption{
		{Began: began, Offset: time.Second, Cause: load.Redirected, From: "a:1", To: "b:1", Wait: 2500 * time.Microsecond, HeldLock: load.Kept},
		{Began: began.Add(time.Second), Offset: 2 * time.Second, Cause: load.Silent, From: "b:1", Wait: 9 * time.Second, FailedCalls: 1, HeldLock: load.Unknown},
	}}
	report.Workload = load.Workload{Connections: 8, InFlight: 1}
	const wantText = `
  workload  interrupted  second       cause  from    to  callers waited  failed calls  held lock
       8x1     03:04:05     1.0  redirected   a:1   b:1           2.5ms             0       kept
       8x1     03:04:06     2.0      silent   b:1  none         over 9s             1    unknown
`
	var text strings.Builder
	if err := writeInterruptions(&text, []load.Report{report}); err != nil || text.String() != wantText {
		t.Errorf("got %v and%swant%s", err, &text, wantText)
	}
	const wantJSON = `[{"time":"2026-01-02T03:04:05Z","offset":1,"cause":"redirected","from":"a:1","to":"b:1",` +
		`"recovered":true,"waited":0.0025,"failed_calls":0,"held_lock":"kept"},` +
		`{"time":"2026-01-02T03:04:06Z","offset":2,"cause":"silent","from":"b:1",` +
		`"recovered":false,"waited":9,"failed_calls":1,"held_lock":"unknown"}]` + "\n"
	if got := string(cli.JSONLine(interruptionsJSON(report.Interruptions))); got != wantJSON {
		t.Errorf("got %swant %s", got, wantJSON)
	}
}
