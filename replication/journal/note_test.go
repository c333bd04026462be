package journal

import (
	"os"
	"testing"
)

func TestDamagedNoteIsForgotten(t *testing.T) {
	t.Parallel()
	dir := OSDir(t.TempDir())
	for _, value := range []string{"the first value", "second"} {
		if err := WriteNote(dir, "note", []byte(value)); err != nil || string(ReadNote(dir, "note")) != value {
			t.Fatalf("got %q, %v; want %q", ReadNote(dir, "note"), err, value)
		}
	}
	data, _ := dir.ReadFile("note")
	data[len(data)-1] ^= 1
	if err := os.WriteFile(dir.Path("note"), data, 0o600); err != nil || ReadNote(dir, "note") != nil {
		t.Errorf("got %q, %v; want no value", ReadNote(dir, "note"), err)
	}
}
