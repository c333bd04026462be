package lockcore

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the expected effects in the stories")

// TestStories replays testdata/stories/*.txt. The README.md there explains the format and the
// -update flag.
func TestStories(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/stories/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			checkStory(t, file)
		})
	}
}

func checkStory(t *testing.T, file string) {
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := string(content)
	if !strings.HasPrefix(want, "# ") {
		t.Error("a story must start with a comment that states its rule")
	}
	got := replayStory(t, want)
	if got == want {
		return
	}
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Errorf("the effects differ (-want +got):\n%s", difference(want, got))
}

// replayStory runs the statements of a story and returns its text with the actual effects.
func replayStory(t *testing.T, text string) string {
	s := newStory(t)
	var out strings.Builder
	for line := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(line, " "), strings.HasPrefix(line, "\t"):
			continue
		case strings.HasPrefix(line, "at "):
			out.WriteString(line)
			for _, effect := range s.statement(strings.TrimSpace(line)) {
				out.WriteString("    " + effect + "\n")
			}
		case line == "\n", strings.HasPrefix(line, "#"):
			out.WriteString(line)
		default:
			t.Fatalf("%q is neither a statement, an effect nor a comment", line)
		}
	}
	if err := s.counters.endAndCheck(s.table); err != nil {
		t.Error(err)
	}
	return out.String()
}

// difference shows the first lines that differ, with some context.
func difference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	same := 0
	for same < min(len(w), len(g)) && w[same] == g[same] {
		same++
	}
	const context, shown = 3, 6
	from := max(0, same-context)
	return strings.Join(g[from:same], "\n") +
		"\n- " + strings.Join(w[same:min(len(w), same+shown)], "\n- ") +
		"\n+ " + strings.Join(g[same:min(len(g), same+shown)], "\n+ ")
}
