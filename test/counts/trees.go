package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const subjectPath = "test/counts/subject"

// harnessPaths holds the subject and the test packages that it imports. They replace those of a
// measured commit, so that only the product differs.
var harnessPaths = []string{subjectPath, "test/memstorage"}

// measureTree builds the subject in a source tree, and measures every load. It fills the directory
// dir.
func measureTree(tree, dir string) (results, error) {
	program := filepath.Join(dir, "subject")
	// With -trimpath, a copy of a tree shares the build cache, and profiles name the same files.
	if _, err := output("go", "-C", tree, "build", "-trimpath", "-buildvcs=false", "-o", program, "./"+subjectPath); err != nil {
		return nil, err
	}
	all := results{}
	for _, l := range loads {
		measured, err := measure(program, l)
		if err != nil {
			return nil, fmt.Errorf("measuring %q: %w", l.name, err)
		}
		all[l.name] = measured
	}
	return all, nil
}

// measureCommit is measureTree for a commit, with the subject of the working tree.
func measureCommit(commit, dir string) (results, error) {
	tree := filepath.Join(dir, "tree")
	if err := export(commit, tree); err != nil {
		return nil, err
	}
	all, err := measureTree(tree, dir)
	if err != nil {
		return nil, fmt.Errorf("at commit %s: %w", commit, err)
	}
	return all, nil
}

func export(commit, tree string) error {
	archive := []string{"archive", "-o", tree + ".tar", commit, "--", "."}
	for _, path := range harnessPaths {
		if err := os.CopyFS(filepath.Join(tree, path), os.DirFS(path)); err != nil {
			return err
		}
		archive = append(archive, ":!"+path)
	}
	if _, err := output("git", archive...); err != nil {
		return err
	}
	_, err := output("tar", "-x", "-f", tree+".tar", "-C", tree)
	return err
}

// resolve returns the full hash of a commit.
func resolve(name string) (string, error) {
	commit, err := output("git", "rev-parse", "--verify", "--quiet", "--end-of-options", name+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("%q is not a commit of this clone", name)
	}
	return commit, nil
}

func output(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...) //nolint:gosec // git, tar or go
	cmd.Stderr = os.Stderr
	text, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return strings.TrimSpace(string(text)), nil
}
