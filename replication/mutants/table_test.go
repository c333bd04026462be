package mutants

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
)

const (
	folder = "replication/mutants"
	readme = "README.md"
	// begin is the line of the readme after which all is written by -update.
	begin = "<!-- go test ./replication/mutants -update -timeout 0 writes what follows -->\n"
)

// table says which test notices which mutant.
type table struct {
	mu sync.Mutex
	by map[string]test
}

var row = regexp.MustCompile(`(?m)^\| (.+) \| (\[.+\]\(.+\)) \|$`)

func readTable(t *testing.T) *table {
	t.Helper()
	_, text := readReadme(t)
	known := &table{by: map[string]test{}}
	for _, found := range row.FindAllStringSubmatch(text, -1) {
		for _, by := range namedIn(found[2], folder) {
			known.by[found[1]] = by
		}
	}
	return known
}

// readReadme returns what is before the table, and the table.
func readReadme(t *testing.T) (head, table string) {
	t.Helper()
	text, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	head, table, found := strings.Cut(string(text), begin)
	if !found {
		t.Fatalf("%s lacks the line %s", readme, begin)
	}
	return head + begin, table
}

func (k *table) get(m *Mutant) (by test, is bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	by, is = k.by[m.Sentence]
	return by, is
}

func (k *table) set(m *Mutant, by test) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.by[m.Sentence] = by
}

// pass runs the mutants' tests with nothing changed, but for schedules at random:
// nothing runs more often without a fault.
func (k *table) pass(t *testing.T, mutants []*Mutant) {
	t.Helper()
	names := map[string][]string{}
	for _, m := range mutants {
		if by, is := k.get(m); is {
			top, _, _ := strings.Cut(by.name, "/")
			names[by.pkg] = append(names[by.pkg], top)
		}
	}
	b := newBuilder(t, &Mutant{})
	for pkg, tops := range names {
		if out := b.run(t, pkg, "-test.run=^("+strings.Join(tops, "|")+")$", "-test.skip=^TestFreshSeeds$"); out != "" {
			t.Errorf("%s\n%s", pkg, out)
		}
	}
}

// format returns the table, with the mutants in their order.
func (k *table) format(t *testing.T, mutants []*Mutant) string {
	t.Helper()
	var out strings.Builder
	for _, of := range []string{"lockcore", "replication", "client", "caddymodule"} {
		fmt.Fprintf(&out, "\n## Faults in %s\n\n| fault | noticed by |\n|---|---|\n", of)
		for _, m := range mutants {
			if by, is := k.get(m); is && m.folder() == of {
				fmt.Fprintf(&out, "| %s | %s |\n", m.Sentence, by.link(folder))
			}
		}
	}
	return out.String()
}

func (k *table) write(t *testing.T, mutants []*Mutant) {
	t.Helper()
	head, _ := readReadme(t)
	write(t, readme, []byte(head+k.format(t, mutants)))
}

// TestTheTableIsComplete: every mutant is in the readme, and nothing that is none.
func TestTheTableIsComplete(t *testing.T) {
	t.Parallel()
	mutants, known := load(t), readTable(t)
	_, text := readReadme(t)
	for _, m := range mutants {
		if _, is := known.get(m); !is {
			t.Errorf("%s does not say which test notices: %s", readme, m.Sentence)
		}
	}
	if !t.Failed() && text != known.format(t, mutants) {
		t.Errorf("%s has other mutants than mutants.txt, or in another order; -update writes it", readme)
	}
}
