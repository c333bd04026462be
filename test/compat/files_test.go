package compat

import (
	"archive/zip"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// recorded returns the path of a text file in each release that has it.
func recorded(t *testing.T, name string) []string {
	t.Helper()
	paths, err := filepath.Glob("testdata/*/" + name)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no release has recorded %s (%v)", name, err)
	}
	return paths
}

// unpack copies a directory out of the release's archive, and returns the path of the copy.
func (r *release) unpack(t *testing.T, name string) string {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join("testdata", r.commit, "data.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()

	dir := t.TempDir()
	files, err := fs.Sub(archive, name)
	if err == nil {
		err = os.CopyFS(dir, files)
	}
	if err != nil {
		t.Fatalf("unpacking %s of release %s: %v", name, r.number, err)
	}
	return dir
}

// toPack returns where to record a directory, so that the script record packs it under this name.
func toPack(name string) string { return filepath.Join("testdata", *record, "data", name) }

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func replaceDir(t *testing.T, dir, from string) {
	t.Helper()
	err := os.RemoveAll(dir)
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(from))
	}
	if err != nil {
		t.Fatal(err)
	}
}
