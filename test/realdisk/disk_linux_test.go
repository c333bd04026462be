package realdisk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPowerCutKeepsOnlySyncedData(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "disk")
	d := Mount(t, dir)
	file, err := os.Create(filepath.Join(dir, "file"))
	d.must(err)
	_, first := file.WriteString("synced")
	synced := file.Sync()
	_, second := file.WriteString(", cached")
	d.must(errors.Join(first, synced, second, file.Close()))
	d.CutPower()
	d.Reboot()
	if got, err := os.ReadFile(file.Name()); string(got) != "synced" {
		t.Errorf("got %q and the error %v, want only the synced text", got, err)
	}
}

func TestReadOnlyDiskRejectsWritesToOpenFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "disk")
	d := Mount(t, dir)
	file, err := os.Create(filepath.Join(dir, "file"))
	d.must(err)
	d.TurnReadOnly()
	if _, err := file.WriteString("text"); err == nil || os.Remove(file.Name()) == nil {
		t.Error("the disk is still writable")
	}
	_ = file.Close()
	d.Reboot()
	d.must(os.Remove(file.Name()))
}
