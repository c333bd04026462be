package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// TestStories plays the stories in testdata/stories, each as a subtest named after its title.
func TestStories(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/stories/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			playFile(t, file)
		})
	}
}

// largeStories is the file whose stories fill a node's fixed limits. Each is played once.
const largeStories = "limits.txt"

func playFile(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	seeds := *storySeeds
	if filepath.Base(file) == largeStories {
		effort.SkipUnlessFull(t, "makes hundreds of thousands of requests")
		seeds = 1
	}
	if name := filepath.Base(file); name == "copies.txt" || name == "stopped_last.txt" {
		effort.SkipIfQuick(t) // Their stories copy megabytes, or last for minutes.
	}
	title, lines := "", []storyLine(nil)
	runStory := func() {
		script := lines
		if len(script) == 0 {
			return
		}
		t.Run(title, func(t *testing.T) {
			for seed := range seeds {
				play(t, script, seed+1)
			}
		})
	}
	for i, line := range strings.Split(string(text), "\n") {
		if next, ok := strings.CutPrefix(line, "== "); ok {
			runStory()
			title, lines = next, nil
		} else if line != "" && line[0] != '#' {
			lines = append(lines, storyLine{at: fmt.Sprintf("%s:%d", file, i+1), text: line})
		}
	}
	runStory()
}
