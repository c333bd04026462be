package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestStories plays the stories in testdata/stories. Each is named as the sentence
// that it proves.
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
	if testing.Short() {
		seeds = 1
	}
	if filepath.Base(file) == largeStories {
		if testing.Short() {
			t.Skip("these stories make hundreds of thousands of requests")
		}
		seeds = 1
	}
	title, lines := "", []storyLine(nil)
	tell := func() {
		told := lines
		if len(told) == 0 {
			return
		}
		t.Run(title, func(t *testing.T) {
			for seed := range seeds {
				play(t, told, seed+1)
			}
		})
	}
	for i, line := range strings.Split(string(text), "\n") {
		if next, is := strings.CutPrefix(line, "== "); is {
			tell()
			title, lines = next, nil
		} else if line != "" && line[0] != '#' {
			lines = append(lines, storyLine{at: fmt.Sprintf("%s:%d", file, i+1), text: line})
		}
	}
	tell()
}
