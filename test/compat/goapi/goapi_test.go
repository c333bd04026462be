package goapi

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/caddylock/caddylock/test/effort"
)

// released is a facade with a part behind it. A line "-- NAME" begins a file.
const released = `
-- go.mod
module example.com/m
go 1.26
-- facade/a.go
package facade
import (part "example.com/m/part"; "time")
const Lease = 30 * time.Second
var ErrLost error
func Parse[T string | []byte](T) {}
type Options = part.Config
type Storage interface{ Load() }
type Node struct{ _ func() }
func (*Node) Status() part.Status { return part.Status{} }
func (Node) Name() string { return "" }
func New(Options, part.Rules) *Node { return nil }
-- part/a.go
package part
type Config struct{ Keys int; limits }
type limits struct{ Waiters int }
type Status struct{ Held int }
type Rules struct{}
`

func load(t *testing.T, source string) *Module {
	t.Helper()
	files := fstest.MapFS{}
	for _, file := range strings.Split(source, "\n-- ")[1:] {
		name, text, _ := strings.Cut(file, "\n")
		files[name] = &fstest.MapFile{Data: []byte(text + "\n")}
	}
	dir := filepath.Join(t.TempDir(), "m")
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	m, err := Load(dir, "./...")
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestOnlyBreakingChangesAreReported(t *testing.T) {
	effort.SkipIfQuick(t)
	record, err := load(t, released).Record([]string{"facade", "part.Rules", "later"})
	if err != nil {
		t.Fatal(err)
	}
	const keepRules = "\n-- part/a.go\npackage part\nimport part \"example.com/m/internal/engine\"\ntype Rules = part.Rules"
	for name, c := range map[string]struct {
		edits        []string // pairs of old and new text
		suffix, want string
	}{
		"additions":             {edits: []string{"Keys int", "Keys, More int", "var ErrLost", "var ErrNew, ErrLost"}},
		"return in a loop":      {edits: []string{`return ""`, `for range func(func() bool) {} { return "a" }; return ""`}},
		"rename with an alias":  {edits: []string{"type Node struct", "type Node = Server; type Server struct"}},
		"move behind an alias":  {edits: []string{"m/part", "m/internal/engine", "-- part", "-- internal/engine", "Config", "Settings"}, suffix: keepRules},
		"named type moves":      {edits: []string{"m/part", "m/engine", "-- part", "-- engine"}, want: "part.Rules: removed"},
		"package goes":          {edits: []string{"-- facade", "-- front"}, want: "facade.New: removed"},
		"variable goes":         {edits: []string{"var ErrLost error", ""}, want: "facade.ErrLost: removed"},
		"constant changes":      {edits: []string{"30", "31"}, want: "facade.Lease: value changed"},
		"constraint narrows":    {edits: []string{"[]byte", "[]rune"}, want: "facade.Parse"},
		"new parameter":         {edits: []string{"New(", "New(int, "}, want: "facade.New: changed"},
		"aliased field goes":    {edits: []string{"Keys int;", ""}, want: "part.Config.Keys: removed"},
		"promoted field goes":   {edits: []string{"Waiters", "waiters"}, want: "part.Config.Waiters: removed"},
		"result field changes":  {edits: []string{"Held int", "Held uint"}, want: "part.Status.Held: changed"},
		"no longer comparable":  {edits: []string{"Keys int", "Keys int; list []int"}, want: "comparable"},
		"interface grows":       {edits: []string{"Load()", "Load(); Save()"}, want: "facade.Storage.Save: added"},
		"receiver is a pointer": {edits: []string{"(Node)", "(*Node)"}, want: "facade.Node.Name: removed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			breaks, err := load(t, strings.NewReplacer(c.edits...).Replace(released)+c.suffix).Breaks(record)
			if got := strings.Join(breaks, "\n"); err != nil || !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q (%v), want %q", got, err, c.want)
			}
		})
	}
}
