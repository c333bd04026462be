//go:build linux || darwin || windows

package env

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var bootsFile = flag.String("boots", "", "a `file` with the IDs of earlier boots, to which the test adds this one")

func TestBootDiffersFromEarlierOnes(t *testing.T) {
	if *bootsFile == "" {
		t.Skip("needs -boots, and a restart of the system between two runs")
	}
	earlier, err := os.ReadFile(*bootsFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	line := fmt.Sprintf("%016x\n", bootID())
	if strings.Contains(string(earlier), line) {
		t.Fatalf("got the ID %q, which an earlier boot had too", line)
	}
	if err := os.WriteFile(*bootsFile, append(earlier, line...), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestBootIsTheSameInAnotherProcess(t *testing.T) {
	if _, err := readBootID(); err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "boots")
	if out, err := exec.Command(self, "-test.run=^TestBootDiffersFromEarlierOnes$", "-boots", file).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	got, err := os.ReadFile(file)
	if want := fmt.Sprintf("%016x\n", bootID()); err != nil || string(got) != want {
		t.Errorf("the other process got %q and %v, want %q", got, err, want)
	}
}
