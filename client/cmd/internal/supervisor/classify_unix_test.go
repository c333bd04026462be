//go:build unix

package supervisor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const null, tty = "/dev/null", "/dev/pts/1"

var (
	atTerminal = [3]string{tty, tty, tty}
	logged     = [3]string{tty, "/log", "/log"}
	silent     = [3]string{null, null, null}
	inCron     = [3]string{null, "pipe:[7]", "pipe:[7]"}
)

// wrapperWith returns a wrapper in the session 1.
func wrapperWith(t traits) process {
	return process{pid: 2, parent: 1, group: 2, session: 1, name: "caddylock", traits: &t, pipes: pipesOf("", "job's")}
}

// entry returns a process under the wrapper of [wrapperWith].
func entry(name string, pid, parent, group, session int) process {
	return process{name: name, pid: pid, parent: parent, group: group, session: session, root: parent == 2}
}

func pipesOf(input string, others ...string) pipes {
	p := pipes{input: input, all: map[string]bool{input: input != ""}}
	for _, name := range others {
		p.all[name] = true
	}
	return p
}

// rolesOf lists the members as "name:role". A star marks those whose TERM is relayed.
func rolesOf(table []process, s situation) string {
	var roles []string
	for _, m := range classify(table, s) {
		text := fmt.Sprint(m.name, ":", m.role)
		if m.relayed {
			text += "*"
		}
		roles = append(roles, text)
	}
	return strings.Join(roles, " ")
}

func TestWorkersAreToldFromDaemons(t *testing.T) {
	var (
		never        []stage
		afterCrash   = []stage{crashed}
		afterFailure = []stage{failed, crashed}
		afterAnyExit = []stage{succeeded, failed, crashed}
	)
	for name, c := range map[string]struct {
		wrapper, orphan traits
		name            string
		forked          bool
		isWorker        []stage
	}{
		"all streams":             {traits{streams: atTerminal}, traits{streams: atTerminal}, "train", false, afterCrash},
		"pg_ctl without a log":    {traits{streams: inCron}, traits{streams: inCron}, "postgres", false, afterCrash},
		"input and errors":        {traits{streams: atTerminal}, traits{streams: [3]string{tty, "pipe:[7]", tty}}, "train", false, afterCrash},
		"only the output":         {traits{streams: atTerminal}, traits{streams: [3]string{null, tty, tty}}, "app", false, never},
		"only the input":          {traits{streams: atTerminal}, traits{streams: logged}, "app", false, never},
		"no output at all":        {traits{streams: silent}, traits{streams: silent}, "app", false, never},
		"started with &":          {traits{streams: inCron}, traits{streams: inCron, ignoresQuit: true}, "app", false, never},
		"the wrapper had an &":    {traits{streams: inCron, ignoresQuit: true}, traits{streams: inCron, ignoresQuit: true}, "train", false, afterCrash},
		"bash under su":           {traits{streams: inCron}, traits{streams: inCron, program: "bash", ignoresQuit: true}, "bash", false, afterCrash},
		"bash started with &":     {traits{streams: inCron}, traits{streams: inCron, program: "bash", ignoresQuit: true, ignoresInterrupt: true}, "app.sh", false, never},
		"torchrun's script":       {traits{streams: inCron}, traits{streams: logged, launch: "7", program: "bash", ignoresQuit: true}, "train.sh", false, afterAnyExit},
		"the master of ssh -v":    {traits{streams: inCron}, traits{streams: [3]string{null, null, "pipe:[7]"}}, "ssh", true, never},
		"a detached run":          {traits{streams: atTerminal}, traits{streams: atTerminal}, "caddylock", false, never},
		"torchrun with a log":     {traits{streams: atTerminal}, traits{streams: logged, launch: "7"}, "train", false, afterAnyExit},
		"torchrun without output": {traits{streams: atTerminal}, traits{streams: silent, launch: "7"}, "train", false, afterFailure},
		"a worker's daemon":       {traits{streams: atTerminal}, traits{streams: silent, launch: "7"}, "app", true, never},
		"a worker's service":      {traits{streams: atTerminal}, traits{streams: logged, launch: "7", ignoresQuit: true}, "app", false, never},
		"a run under torchrun":    {traits{streams: atTerminal, launch: "7"}, traits{streams: logged, launch: "7"}, "app", false, never},
	} {
		orphan := entry(c.name, 20, 2, 20, 20)
		orphan.traits, orphan.forked = &c.orphan, c.forked
		for at := running; at <= stopping; at++ {
			want := daemon
			if slices.Contains(c.isWorker, at) {
				want = worker
			} else if at == stopping {
				want = branch
			}
			if got := classify([]process{orphan}, situation{wrapper: wrapperWith(c.wrapper), stage: at})[0].role; got != want {
				t.Errorf("%s, at stage %d: got %s, want %s", name, at, got, want)
			}
		}
	}
}

func TestDescendantsGetTheirRoles(t *testing.T) {
	trainer := entry("train", 20, 2, 20, 20)
	trainer.traits = &traits{streams: logged, launch: "7"}
	service := entry("app", 20, 2, 20, 20)
	service.traits = &traits{streams: logged}

	for name, c := range map[string]struct {
		stage stage
		table []process
		want  string
	}{
		"a stranger":            {running, []process{entry("sh", 10, 2, 10, 1), entry("vi", 11, 1, 11, 1)}, "sh:insider"},
		"a child listed first":  {running, []process{entry("cp", 5, 10, 10, 1), entry("sh", 10, 2, 10, 1)}, "sh:insider cp:insider"},
		"a cycle of reused IDs": {running, []process{entry("a", 10, 11, 10, 1), entry("b", 11, 10, 10, 1)}, ""},
		"under timeout":         {succeeded, []process{entry("timeout", 11, 2, 11, 1), entry("cp", 12, 11, 11, 1)}, "timeout:insider cp:insider*"},
		"under su":              {running, []process{entry("su", 10, 2, 10, 1), entry("sh", 11, 10, 11, 11), entry("cp", 12, 11, 11, 11)}, "su:insider sh:branch* cp:branch"},
		"an orphan beside su":   {running, []process{entry("su", 10, 2, 10, 1), entry("sh", 11, 10, 11, 11), entry("cp", 12, 2, 11, 11)}, "su:insider cp:branch sh:branch*"},
		"under a nested run":    {running, []process{entry("caddylock", 10, 2, 10, 1), entry("sh", 11, 10, 11, 1), entry("cp", 12, 11, 11, 1)}, "caddylock:insider sh:insider* cp:insider*"},
		"a worker's children":   {failed, []process{trainer, entry("load", 21, 20, 20, 20), entry("save", 22, 20, 22, 22)}, "train:worker load:branch save:branch"},
		"a daemon's children":   {crashed, []process{service, entry("sh", 21, 20, 21, 21)}, "app:daemon sh:daemon"},
		"a daemon after a stop": {stopping, []process{service, entry("sh", 21, 20, 21, 21)}, "app:branch sh:branch"},
		"an exiting worker":     {failed, []process{entry("train", 30, 2, 30, 30)}, "train:worker"},
		"another user's daemon": {crashed, []process{entry("app", 31, 2, 31, 31)}, "app:daemon"},
	} {
		s := situation{wrapper: wrapperWith(traits{streams: atTerminal}), stage: c.stage, workers: map[int]bool{30: true}}
		if got := rolesOf(c.table, s); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestProxyHasTwoPipesToAMaster(t *testing.T) {
	const spared, notSpared = "master:daemon ssh:proxy nc:proxy", "master:daemon ssh:insider nc:insider"
	for name, c := range map[string]struct {
		stage        stage
		master, jump pipes
		want         string
	}{
		"a ProxyJump":        {succeeded, pipesOf("", "to", "from"), pipesOf("to", "from"), spared},
		"before the exit":    {running, pipesOf("", "to", "from"), pipesOf("to", "from"), notSpared},
		"after a stop":       {stopping, pipesOf("", "to", "from"), pipesOf("to", "from"), "master:branch ssh:insider nc:insider"},
		"a daemon's logger":  {succeeded, pipesOf("", "to"), pipesOf("to", "other"), notSpared},
		"the job's own pipe": {succeeded, pipesOf("", "to", "job's"), pipesOf("to", "job's"), notSpared},
		"inherited pipes":    {succeeded, pipesOf("to", "from"), pipesOf("to", "from"), notSpared},
	} {
		master, jump := entry("master", 20, 2, 20, 20), entry("ssh", 11, 2, 10, 1)
		master.forked, master.pipes, jump.pipes = true, c.master, c.jump
		table := []process{master, jump, entry("nc", 12, 11, 10, 1)}
		if got := rolesOf(table, situation{wrapper: wrapperWith(traits{}), stage: c.stage}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyASignalOrAFailureInAPoolCountsAsCrash(t *testing.T) {
	for _, c := range []struct {
		code          int
		plain, inPool stage
	}{
		{0, succeeded, succeeded}, {1, failed, crashed}, {128, failed, crashed}, {129, crashed, crashed},
		{140, crashed, crashed}, {141, failed, crashed}, {142, crashed, crashed},
		{247, crashed, crashed}, {254, crashed, crashed}, {255, failed, crashed},
	} {
		if plain, inPool := stageAfter(c.code, false), stageAfter(c.code, true); plain != c.plain || inPool != c.inPool {
			t.Errorf("code %d: got the stages %d and %d, want %d and %d", c.code, plain, inPool, c.plain, c.inPool)
		}
	}
}

func TestLeftoversOnlySleepIfTheyAreListedAndAllSleep(t *testing.T) {
	for names, want := range map[string]bool{"sleep": true, "sleep sleep": true, "sh sleep": false, "sleeper": false, "": false} {
		var work []member
		for name := range strings.FieldsSeq(names) {
			work = append(work, member{process: process{name: name}})
		}
		if got := onlySleep(work); got != want {
			t.Errorf("%q: got %t, want %t", names, got, want)
		}
	}
}
