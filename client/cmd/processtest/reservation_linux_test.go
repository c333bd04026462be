package processtest

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// hostileNote would clear a terminal. quotedNote is how every view must show it.
const (
	hostileNote = "démo \x1b[2J 100%+\"x\""
	quotedNote  = `"démo \x1b[2J 100%+\"x\""`
)

func timeIn(d time.Duration) string { return time.Now().Add(d).Format(time.RFC3339) }

func TestProcessEveryRefusedCommandIsToldTheNoteAndTheEnd(t *testing.T) {
	s := newShell(t)
	s.serve()
	end := time.Now().Add(3 * time.Hour).Truncate(time.Minute)
	_, stderr := s.want(0, "acquire", "k", "--and", "j", "--name", "ana", "--until", end.Format(time.RFC3339), "--note", hostileNote+"\n")
	wantParts(t, stderr, "--until is ", ", in 2h5")

	for _, args := range []string{"k --try", "j --wait 1ms", "k --shared --try", "a --and k --try", "k --max-queue 0", "j --or k --try"} {
		_, stderr := s.want(75, strings.Fields("run "+args+" -- true")...)
		wantParts(t, stderr, "held by ana", " so far; note: "+quotedNote+"; its lease ends ", ", in 2h5")
	}

	waiter := s.enqueue("k", 1, "run k -v -- true 2>told")
	poll.Until(t, "the waiter is told", func() bool {
		return strings.Contains(s.read("told"), " so far; note: "+quotedNote+"; its lease ends ")
	})
	_ = waiter.Process.Kill()
	_ = waiter.Wait()
}

func TestProcessViewsShowNotesAsText(t *testing.T) {
	o := newOperator(t)
	events := o.events()
	for _, args := range []string{"k", "doc --shared", "doc --limit 3", "gpu/0 --or gpu/1"} {
		o.want(0, append(strings.Fields("acquire --lease 1h "+args), "--note", hostileNote)...)
	}
	waiter := o.enqueue("k", 1, "acquire k --lease 1h --note hotfix")

	for _, args := range []string{"ls", "show k", "show doc", "pools"} {
		o.expectAdmin(0, args, quotedNote)
	}
	narrow, _ := o.screenOf(nil, "", "ls")
	who, _ := o.want(0, "query", "--who", "k")
	wantParts(t, narrow, "k: note of ", quotedNote)
	wantParts(t, who, "note="+quotedNote)
	poll.Until(t, "an event has the note", func() bool { return strings.Contains(o.read(events), quotedNote) })

	o.expectAdmin(0, "show k", `: "hotfix"`)
	o.expectAdmin(0, "force-release k --yes")
	o.wantExit(waiter, 0)
	o.match(0, "query --json k", `.*"note":"hotfix".*`)
}

func TestProcessUntilBoundsTheWaitAndDoesNotMoveWithIt(t *testing.T) {
	s := newShell(t)
	first := s.reserve("1h")
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	waiter := s.enqueue("k", 1, "acquire k --until "+end.Format(time.RFC3339)+" >token")
	poll.Until(t, "a command starts before its end, and times out", func() bool {
		_, stderr, code := s.lock("acquire", "k", "--until", timeIn(3*time.Second))
		return code == 75 && strings.Contains(stderr, "--until has passed")
	})

	s.want(0, "release", "k", first)
	longest := time.Until(end)
	s.wantExit(waiter, 0)
	token := strings.TrimSpace(s.read("token"))
	if left := s.timeLeft(token); left > longest+time.Second || left < time.Until(end)-time.Second {
		t.Errorf("%s are left, want about %s", left, longest)
	}

	s.want(0, "keep", "k", token, "--until", timeIn(3*time.Hour))
	if left := s.timeLeft(token); left < 2*time.Hour {
		t.Errorf("%s are left after keep, want nearly 3h", left)
	}
}

func TestProcessUntilNeedsNoZoneFiles(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	const withoutZones = `unshare -rm sh -c 'test ! -d $0 || mount -t tmpfs none $0 && exec env "$@"' /usr/share/zoneinfo GOROOT=/none ZONEINFO= `
	if _, stderr, code := s.finish(s.inShell("sh", withoutZones+"true")); code != 0 {
		t.Skipf("cannot hide the zone files: %s", stderr)
	}
	s.serve()
	_, stderr, _ := s.finish(s.inShell("sh", withoutZones+`TZ=America/New_York $caddylock acquire k --until '2099-01-31 17:00 Europe/Berlin'`))
	wantParts(t, stderr, "2099-01-31 11:00 EST")
}

func TestProcessBadReservationNamesItsCauseAndHoldsNothing(t *testing.T) {
	s := newShell(t)
	s.serveWith(`"max_lease":"2h"`)
	s.match(77, "acquire k -q --until "+timeIn(3*time.Hour), ".*max_lease is 2h.*")
	s.match(77, "acquire k -q --until 9999-01-01", ".*max_lease is 2h.*")
	s.match(64, "acquire k --until 5", "(?s).*ambiguous.*")
	s.match(64, "acquire k --until 2020-01-01", "(?s).*has passed.*")
	s.match(64, "acquire k --lease 1h --until tomorrow", "(?s).*contradict.*")
	s.match(0, "query k", "k free")
}

func TestProcessRunTakesACommitMessageAsItsNote(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	s.serve()
	who, _ := s.want(0, "run", "k", "--note", strings.Repeat("n", 600)+"\n\nThe reason.", "--", "sh", "-c", "$caddylock query k --who")
	wantParts(t, who, `nnn…"`)
}

// typed runs a command as a person does at a prompt, and returns what the terminal shows.
func (o *adminShell) typed(want int, line, answer string) string {
	o.t.Helper()
	cmd := o.caddylock(strings.Fields(line)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as an interactive shell starts it
	shown, code := o.screenOfCommand(cmd, nil, answer)
	if code != want {
		o.t.Errorf("%s: exit code %d, want %d: %s", line, code, want, shown)
	}
	return shown
}

func TestProcessScriptThatReadsATerminalGetsNoHints(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	list := "ls none --address " + o.admin
	until := " --until " + timeIn(time.Hour)
	for line, want := range map[string]int{"acquire a": 1, "acquire b --json": 1, "acquire c" + until: 1, list: 0} {
		cmd := o.caddylock(strings.Fields(line)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // as "ssh -t" starts it
		if shown, code := o.screenOfCommand(cmd, nil, ""); code != 0 || strings.Count(shown, "\n") != want {
			t.Errorf("%s: got %q and exit code %d, want %d lines", line, shown, code, want)
		}
	}

	wantParts(t, o.typed(0, list, ""), "found no keys")
	wantParts(t, o.typed(0, "acquire d"+until, ""), "--until is")
	for _, line := range []string{"acquire e --json", "acquire f --json" + until} {
		if shown := o.typed(0, line, ""); !json.Valid([]byte(shown)) {
			t.Errorf("%s: got %q, want only JSON", line, shown)
		}
	}
}

func TestProcessOnlyAPersonIsWarnedOfTheLeaseAndAskedForARelease(t *testing.T) {
	o := newOperator(t)
	wantParts(t, o.typed(0, "acquire bare", ""), "lapses in 30 s")
	o.match(0, "acquire scripted", `\d+`)
	if shown := o.typed(0, "acquire k --lease 1h --name ana --note demo", ""); strings.Contains(shown, "lapses") {
		t.Errorf("got %q, want no word about a lease that the user chose", shown)
	}

	o.want(64, "release", "k")
	wantParts(t, o.typed(77, "release k", "\n"), "held by ana", `note: "demo"`, "may still be working", "nothing was changed")
	o.typed(0, "release k", "y\n")
	o.typed(79, "release k", "")
}

func TestProcessReleaseByTokenAtAPromptNeitherAsksNorWaitsForTheJob(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	job := o.startRun("k", []string{"--lease", "1h", "--grace", "1h"}, `trap '' TERM; echo "$LOCK_TOKEN" >token; echo begun; exec sleep 1000`)
	if shown := o.typed(0, "release k "+o.read("token"), "n\n"); shown != "" || !o.isFree("k") {
		t.Errorf("got %q, want a silent release", shown)
	}
	_ = job.Process.Signal(syscall.SIGUSR1)
	o.wantExit(job, 79)
}

func TestProcessKeepAtAPromptPrintsBothEndsAndNeedsNoToken(t *testing.T) {
	effort.SkipIfQuick(t)
	o := newOperator(t)
	token, _ := o.want(0, "acquire", "k", "--lease", "21h30m", "--name", "ana")
	token = strings.TrimSpace(token)

	o.want(64, "keep", "k", "--lease", "2h")
	wantParts(t, o.typed(77, "keep k --lease 2h", "\n"), "held by ana", "old end", "in 21h", "new end", "in 2h", "nothing was changed")
	wantParts(t, o.typed(0, "keep k --lease 2h "+token, "n\n"), "old end", "in 21h", "new end", "in 2h")
	o.typed(0, "keep k --lease 5h", "y\n")
	o.typed(0, "keep k", "y\n")
	if left := o.timeLeft(token); left < 4*time.Hour || left > 5*time.Hour {
		t.Errorf("%s are left, want nearly 5h", left)
	}
	o.match(0, "keep k --lease 2h "+token, "")
	o.typed(79, "keep free", "")
}

// The trap of a script whose acquire has failed must not offer to release the lock of another client.
func TestProcessScriptWithATerminalAndAnEmptyTokenIsNotAsked(t *testing.T) {
	p := newInteractiveShell(t)
	p.want(0, "acquire", "k", "--lease", "1h")
	release := p.caddylock("release", "k").String()

	p.enter("sh " + p.script("token=; "+release+" $token; echo script $? >>out") + "\n")
	p.awaitOutput("script 64")

	p.enter(release + "; echo person $? >>out\ny\n")
	p.awaitOutput("person 0")
}

func TestProcessOnlyCommandOfATerminalIsNotAskedForARelease(t *testing.T) {
	o := newOperator(t)
	o.want(0, "acquire", "k", "--lease", "1h")

	cmd := o.caddylock("release", "k")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // as "docker run -t" starts it
	if shown, code := o.screenOfCommand(cmd, nil, "n\n"); code != 64 {
		t.Errorf("exit code %d, want 64: %s", code, shown)
	}
}
