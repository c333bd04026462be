package sim

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// steps defines the story language. Each entry maps the pattern of a line to its action.
var steps = []struct {
	form *regexp.Regexp
	do   func(s *story, args []string)
}{
	{regexp.MustCompile(`^options (.+)$`), (*story).optionsAre},
	{regexp.MustCompile(`^the cluster is (.+)$`), (*story).clusterIs},
	{regexp.MustCompile(`^\+ (\S+)$`), (*story).timePasses},
	{regexp.MustCompile(`^time passes until then$`), (*story).awaitTriggers},
	{regexp.MustCompile(`^the log keeps (\d+) bytes$`), (*story).logKeeps},

	{regexp.MustCompile(`^(\w+) dials (\w+)$`), (*story).callerDials},
	{regexp.MustCompile(`^(\w+) hangs up$`), (*story).callerHangsUp},
	{regexp.MustCompile(`^(\w+)> (.*)$`), (*story).callerSends},
	{regexp.MustCompile(`^(\w+)< (.*)$`), (*story).callerReceives},
	{regexp.MustCompile(`^(\w+) is disconnected$`), (*story).callerIsDisconnected},
	{regexp.MustCompile(`^(\w+) reads (\S+) with (\$\w+)$`), (*story).callerReads},
	{regexp.MustCompile(`^(\w+) may not read (\S+) with (\$\w+)$`), (*story).callerMayNotRead},
	{regexp.MustCompile(`^(\w+) writes (\S+) with (\$\w+)$`), (*story).callerWrites},
	{regexp.MustCompile(`^(\w+) may not write (\S+) with (\$\w+)$`), (*story).callerMayNotWrite},

	{regexp.MustCompile(`^(\w+) dates the last grant of (\S+) to (\$\w+|never)$`), (*story).datesLastGrant},
	{regexp.MustCompile(`^(\w+) remembers of (\S+): (.+)$`), (*story).remembers},
	{regexp.MustCompile(`^the wait of (\w+) is explained by: (.+)$`), (*story).waitIsExplained},
	{regexp.MustCompile(`^(\w+) finds the deadlocks: (.+)$`), (*story).findsDeadlocks},
	{regexp.MustCompile(`^(\w+) lists the keys of (\w+): (.+)$`), (*story).listsKeysOf},

	{regexp.MustCompile(`^(.+) (?:is|are) active$`), (*story).areActive},
	{regexp.MustCompile(`^(\w+) follows (\w+)$`), (*story).follows},
	{regexp.MustCompile(`^(.+) (?:is|are) in sync$`), (*story).areInSync},
	{regexp.MustCompile(`^(\w+) has the role (\w+)$`), (*story).hasRole},
	{regexp.MustCompile(`^(\w+) counts (\d+) (.+)$`), (*story).counts},
	{regexp.MustCompile(`^(\w+) logs (\S+)(?: (\d+) times)?$`), (*story).logs},
	{regexp.MustCompile(`^(\w+) logs (\S+) once$`), (*story).logsOnce},
	{regexp.MustCompile(`^(\w+) does not log (\S+)$`), (*story).doesNotLog},
	{regexp.MustCompile(`^(\w+) reports (a|no) storage failure$`), (*story).reportsStorage},
	{regexp.MustCompile(`^(\w+) reports (?:no trouble with (\w+)|trouble with (\w+): (.+))$`), (*story).reportsTrouble},
	{regexp.MustCompile(`^a standby was disconnected for (lagging|stalling)$`), (*story).standbyWasDisconnected},
	{regexp.MustCompile(`^(.+) holds? (\S+)(?: at (\w+))?$`), (*story).holds},
	{regexp.MustCompile(`^(.+) waits? for (\S+)(?: at (\w+))?$`), (*story).waitFor},

	{regexp.MustCompile(`^(\w+) does not restore (.+)$`), (*story).doesNotRestore},
	{regexp.MustCompile(`^(\w+) reports no more conflicts$`), (*story).reportsNoMore},
	{regexp.MustCompile(`^(\w+) reports a conflict: (\S+) is held with (\$\w+), (\$\w+) is void$`), (*story).reportsConflict},

	{regexp.MustCompile(`^(\w+) dies$`), (*story).nodeDies},
	{regexp.MustCompile(`^(\w+) loses power$`), (*story).nodeLosesPower},
	{regexp.MustCompile(`^(\w+) is stopped$`), (*story).nodeIsStopped},
	{regexp.MustCompile(`^(\w+) begins to stop( slowly)?$`), (*story).nodeBeginsToStop},
	{regexp.MustCompile(`^(\w+) has stopped$`), (*story).hasStopped},
	{regexp.MustCompile(`^(\w+) is reloaded with (.+)$`), (*story).nodeIsReloaded},
	{regexp.MustCompile(`^(\w+) starts$`), (*story).nodeStarts},
	{regexp.MustCompile(`^(\w+) records an entry with a fact$`), (*story).recordsFact},
	{regexp.MustCompile(`^(\w+) is paused$`), (*story).nodeIsPaused},
	{regexp.MustCompile(`^(\w+) resumes$`), (*story).nodeResumes},
	{regexp.MustCompile(`^(\w+) resumes and reads its links first$`), (*story).nodeReadsFirst},
	{regexp.MustCompile(`^the next goroutine of (\w+) is (\S+) late$`), (*story).goroutineIsLate},
	{regexp.MustCompile(`^an operator finds (\S+) free when releasing (\$\w+)$`), (*story).operatorFindsFree},
	{regexp.MustCompile(`^an operator cannot release (\S+) with (\$\w+) at (\w+)$`), (*story).operatorCannotRelease},
	{regexp.MustCompile(`^the wall clock of (\w+) jumps by (\S+)$`), (*story).clockJumps},
	{regexp.MustCompile(`^the journal of (\w+) is emptied$`), (*story).journalIsEmptied},
	{regexp.MustCompile(`^the files of (\w+) are from before the manifest$`), (*story).filesPrecedeTheManifest},
	{regexp.MustCompile(`^(\w+) (waits|serves|follows|is not) in doubt$`), (*story).expectDoubt},
	{regexp.MustCompile(`^(\w+) reports a doubt of (\S+)$`), (*story).expectDoubtLength},
	{regexp.MustCompile(`^an operator recovers (\w+)$`), (*story).operatorRecovers},
	{regexp.MustCompile(`^the disk of (\w+) (hangs|answers again)$`), (*story).diskHangs},
	{regexp.MustCompile(`^the disk of (\w+) (is full|has space again)$`), (*story).diskIsFull},
	{regexp.MustCompile(`^(\w+) (passes|fails) a readiness probe$`), (*story).probeReadiness},
	{regexp.MustCompile(`^the disk of (\w+) is lost$`), (*story).diskIsLost},
	{regexp.MustCompile(`^the disk of (\w+) (fails|works again)$`), (*story).diskFails},
	{regexp.MustCompile(`^(\w+) hands off(?: to (\w+))?(?: for (\S+))?$`), (*story).nodeHandsOff},
	{regexp.MustCompile(`^(\w+) cannot hand off(?: to (\w+))?: (.+)$`), (*story).cannotHandOff},
	{regexp.MustCompile(`^(\w+) has the peers (.+)$`), (*story).nodeHasPeers},
	{regexp.MustCompile(`^(\w+) has no peers$`), (*story).nodeHasNoPeers},
	{regexp.MustCompile(`^(\w+) has the secret (\w+)$`), (*story).nodeHasSecret},
	{regexp.MustCompile(`^(\w+) cannot reach (\w+)$`), (*story).cannotReach},
	{regexp.MustCompile(`^(.+) and (.+) cannot reach each other$`), (*story).cannotReachEachOther},
	{regexp.MustCompile(`^the (name|certificate) of (\w+) is (invalid|valid)$`), (*story).dialsFail},
	{regexp.MustCompile(`^the network heals$`), (*story).networkHeals},
	{regexp.MustCompile(`^(\w+) reaches (\w+) again$`), (*story).reachesAgain},
	{regexp.MustCompile(`^(.+) and (.+) meet$`), (*story).nodesMeet},
	{regexp.MustCompile(`^the link between (\w+) and (\w+) breaks$`), (*story).linkBreaks},
	{regexp.MustCompile(`^the acknowledgements of (\w+) (are lost|arrive again)$`), (*story).acksAreLost},
	{regexp.MustCompile(`^links carry (\d+) bytes a second$`), (*story).linksCarry},
	{regexp.MustCompile(`^sockets take (\d+) bytes at once$`), (*story).socketsTake},
}

// The forms of the steps that contain other steps.
var (
	loopForm  = regexp.MustCompile(`^for n from (\d+) to (\d+): (.+)$`)
	frameForm = regexp.MustCompile(`^before (\w+) gets the (?:(\d+)th )?(.+?) from (\w+): (.+)$`)
	logForm   = regexp.MustCompile(`^when (\w+) logs (\S+): (.+)$`)
	sendForm  = regexp.MustCompile(`^(\w+)> (.*)$`)
)

// padding replaces {long}. It makes a key nearly as long as the protocol allows.
var padding = strings.Repeat("x", 1000)

// parse returns the action of a line.
func (s *story) parse(text string) func() {
	text = strings.ReplaceAll(text, "{long}", padding)
	if args := frameForm.FindStringSubmatch(text); args != nil {
		return func() { s.beforeFrame(args[1:]) }
	}
	if args := logForm.FindStringSubmatch(text); args != nil {
		return func() { s.whenLogged(args[1:]) }
	}
	if first, rest, found := strings.Cut(text, ", then "); found {
		doFirst, doRest := s.parse(first), s.parse(rest)
		return func() {
			doFirst()
			doRest()
		}
	}
	if args := loopForm.FindStringSubmatch(text); args != nil {
		return func() { s.loop(s.number(args[1]), s.number(args[2]), args[3]) }
	}
	do, args := s.lookUp(text)
	return func() { do(s, args) }
}

func (s *story) lookUp(text string) (do func(*story, []string), args []string) {
	for _, step := range steps {
		if args := step.form.FindStringSubmatch(text); args != nil {
			return step.do, args[1:]
		}
	}
	s.fail("unknown step %q", text)
	return nil, nil
}

// linesPerWrite is how many lines of a loop a caller pipelines.
const linesPerWrite = 50

// loop does a step for each number of a range, all at one instant.
func (s *story) loop(from, to int, text string) {
	const placeholder = "_n_" // It is a word, so it may be part of a name.
	if from > to {
		s.fail("the range from %d to %d is empty", from, to)
	}
	do, args := s.lookUp(strings.ReplaceAll(text, "{n}", placeholder))
	pipelined := sendForm.MatchString(text) // One caller sends all lines.
	var lines []string
	for n := from; n <= to; n++ {
		numbered := make([]string, len(args))
		for i, arg := range args {
			numbered[i] = strings.ReplaceAll(arg, placeholder, strconv.Itoa(n))
		}
		if pipelined {
			lines = append(lines, numbered[1])
		} else {
			do(s, numbered)
		}
	}
	for write := range slices.Chunk(lines, linesPerWrite) {
		do(s, []string{args[0], strings.Join(write, "\n")})
	}
}
