package docs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// shellPrompt is the line that the test's shell prints after each command.
const shellPrompt = "(done)\n"

var (
	// readOnly matches the commands that the test may repeat, because it types faster than a person.
	readOnly     = regexp.MustCompile(`^caddylock (ping|show|history|status|query)\b`)
	killOfNode   = regexp.MustCompile(`kill -KILL \d+`)
	fencingToken = regexp.MustCompile(`\d{19}`)
	nodeAddress  = regexp.MustCompile(`[\d.]+:730([123])\b`)
	// varying matches what differs between runs: hosts, versions, sizes, times, IDs and client ports.
	varying = regexp.MustCompile(`@[\w.-]+(" since [\d: -]+|")?| on \S+ for .*|version .*|capacity: .*|\d+ connections?|` +
		`history begins at .*|\b[0-9a-f]{12}\b|\d+[-:.][\d:.-]+(m?s)?|\d+m?s\b|\d{5,}`)
)

// A step is a command of the tutorial, with the output that the page shows.
type step struct{ command, output string }

func TestTutorialPrintsWhatItShows(t *testing.T) {
	t.Parallel()
	const page = "docs/start/tutorial.md"
	r := newQuickReader(t)
	if r.run("command -v bash >/dev/null && command -v script || true") == "" {
		t.Skip("bash or script is not installed")
	}
	toFree, toShown := movePorts(t)
	r.local = toFree
	r.install("three-nodes.sh", readFile(t, repository, strings.TrimSpace(r.block(page, "three-nodes.sh"))))
	cluster := r.start(`CADDY="$PWD/caddy" ./three-nodes.sh nodes`)
	cluster.await("^Three lock servers are running")
	kill := cluster.await(killOfNode.String())

	terminal := r.start("exec bash")
	var shown, printed string
	for _, s := range steps(readFile(t, repository, page)) {
		s.command = killOfNode.ReplaceAllString(r.local.Replace(s.command), kill)
		printed += terminal.follow(s, toShown)
		shown += s.output
	}
	if got, want := tokenRanks(printed), tokenRanks(shown); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the tokens have the ranks %v, and on the page %v; the output:\n%s", got, want, printed)
	}
}

// movePorts returns replacers from the ports of three-nodes.sh to free ones, and back. The script
// makes each port from a prefix and the number of a node.
func movePorts(t *testing.T) (toFree, toShown *strings.Replacer) {
	t.Helper()
	var there, back []string
	for _, prefix := range []string{"730", "731", "231"} {
		var free []string
		for _, node := range []string{"1", "2", "3"} {
			_, port, _ := strings.Cut(ports.Free(t), ":")
			free = append(free, port)
			there = append(there, ":"+prefix+node, ":"+port)
			back = append(back, ":"+port, ":"+prefix+node)
		}
		for _, node := range []string{"$node", "$1"} {
			choice := fmt.Sprintf("$((%s == 1 ? %s : %s == 2 ? %s : %s))", node, free[0], node, free[1], free[2])
			there = append(there, prefix+node, choice)
		}
	}
	return strings.NewReplacer(there...), strings.NewReplacer(back...)
}

// steps returns the commands that a page shows after "$ ".
func steps(page string) (all []step) {
	for _, block := range codeBlock.FindAllString(page, -1) {
		for _, text := range strings.Split(strings.TrimSuffix(block, "```"), "\n$ ")[1:] {
			command, output, _ := strings.Cut(text, "\n")
			all = append(all, step{command, output + "\n"})
		}
	}
	return all
}

// follow types a step's command into a shell, waits for the step's output, and returns the real one.
func (p *process) follow(s step, toShown *strings.Replacer) (printed string) {
	p.t.Helper()
	begin := p.execute(s.command)
	poll.UntilNil(p.t, func() error {
		printed = toShown.Replace(p.printed()[begin:])
		if hasLines(printed, s.output) {
			return nil
		}
		if readOnly.MatchString(s.command) {
			begin = p.execute(s.command)
		}
		return fmt.Errorf("%s\nprinted:\n%s\nbut the page shows:\n%s", s.command, printed, s.output)
	})
	return printed
}

// execute types a command into a shell and waits for it. It returns the offset of its output.
func (p *process) execute(command string) int {
	p.t.Helper()
	begin := len(p.printed())
	if strings.HasPrefix(command, "caddylock history") { // A pipe would get a table.
		command = "NO_COLOR=1 script -qc 'stty cols 200; " + command + "' /dev/null </dev/null"
	}
	p.enter(command)
	p.enter("printf '" + shellPrompt + "'")
	poll.Until(p.t, command+" has ended", func() bool { return strings.Contains(p.printed()[begin:], shellPrompt) })
	return begin
}

// hasLines reports whether printed has the lines of shown, in order. It may have others too, such as
// the shell's notices about jobs.
func hasLines(printed, shown string) bool {
	missing := stableLines(shown)
	for _, line := range stableLines(printed) {
		if len(missing) > 0 && line == missing[0] {
			missing = missing[1:]
		}
	}
	return len(missing) == 0
}

// stableLines returns the lines of an output without the parts that differ between runs.
func stableLines(output string) (lines []string) {
	output = nodeAddress.ReplaceAllString(output, "<node $1>")
	for line := range strings.Lines(varying.ReplaceAllString(output, "…")) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}

// tokenRanks returns, for each token in a text, how many different tokens in it are smaller.
func tokenRanks(text string) (ranks []int) {
	tokens := fencingToken.FindAllString(text, -1)
	sorted := slices.Compact(slices.Sorted(slices.Values(tokens)))
	for _, token := range tokens {
		ranks = append(ranks, slices.Index(sorted, token))
	}
	return ranks
}
