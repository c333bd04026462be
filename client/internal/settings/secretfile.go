package settings

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const (
	writeBits fs.FileMode = 0o222
	readBits  fs.FileMode = 0o444
	groupBits fs.FileMode = 0o070
	otherBits fs.FileMode = 0o007
)

// ReadPrivate reads a file that holds a secret. It rejects a file that other users can write,
// because they could choose this process's identity. It warns if they can read it.
func (s Source) ReadPrivate(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Mode().IsRegular() { // Skip pipes, such as <(command).
		if err := checkWriters(path, info); err != nil {
			return nil, err
		}
		if readableByOthers(path, info) {
			fileOwner, _ := ownerOf(info)
			s.Warn(fmt.Sprintf("%s has mode %#o, so others can read it; run %s",
				path, info.Mode().Perm(), restrictCommand(path, fileOwner, owner{os.Geteuid(), os.Getegid()})))
		}
	}
	return io.ReadAll(file)
}

// ReadPassword returns the first line of a file that holds a secret.
func (s Source) ReadPassword(path string) (string, error) {
	text, err := s.ReadPrivate(path)
	line, _, _ := strings.Cut(input.Decode(string(text)), "\n")
	return strings.TrimSuffix(line, "\r"), err
}

// IsAsTrusted reports whether path exists, and belongs to root, to this user or to the owner of the trusted
// file. In a directory such as /tmp, anyone can put a file beside another.
func IsAsTrusted(path, trusted string) bool {
	info, err := os.Lstat(path)
	trustedInfo, trustedErr := os.Stat(trusted)
	if err != nil || trustedErr != nil {
		return false
	}
	fileOwner, known := ownerOf(info)
	trustedOwner, _ := ownerOf(trustedInfo)
	return !known || slices.Contains([]int{0, os.Geteuid(), trustedOwner.uid}, fileOwner.uid)
}

// checkWriters fails if other users can write or replace the file. Files on a read-only file system
// always pass.
func checkWriters(path string, info fs.FileInfo) error {
	fileOwner, known := ownerOf(info)
	if !known || isReadOnly(path) {
		return nil
	}
	if mode := info.Mode().Perm(); rightsOfOthers(mode, fileOwner)&writeBits != 0 {
		return fmt.Errorf("%s has mode %#o, so others can write it; run chmod %s %s", path, mode, safeMode(fileOwner), shellQuote(path))
	}
	for _, dir := range parentDirs(path) {
		info, err := os.Stat(dir)
		if err == nil && mayReplace(info) {
			return fmt.Errorf("%s is in the directory %s with mode %#o, so others can replace it; run chmod go-w %s",
				path, dir, info.Mode().Perm(), shellQuote(dir))
		}
	}
	return nil
}

// safeMode returns a chmod argument that stops other users from writing the file and keeps it
// readable for this process.
func safeMode(fileOwner owner) string {
	if fileOwner.uid == os.Geteuid() {
		return "600"
	}
	return "go-w"
}

// restrictCommand returns a shell command that hides the file from other users. A reader that does
// not own the file keeps access through its group.
func restrictCommand(path string, fileOwner, reader owner) string {
	word := shellQuote(path)
	if reader.uid == fileOwner.uid || reader.uid == 0 {
		return "chmod 600 " + word
	}
	return fmt.Sprintf("chown :%d %s && chmod 640 %s", reader.gid, word, word)
}

// rightsOfOthers returns the permission bits that apply to other users. It treats a group with the
// owner's ID as that user's private group.
func rightsOfOthers(mode fs.FileMode, fileOwner owner) fs.FileMode {
	if fileOwner.uid == fileOwner.gid {
		return mode & otherBits
	}
	return mode & (groupBits | otherBits)
}

// parentDirs returns the directory of path and, for a symbolic link, the directory of its target.
func parentDirs(path string) []string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	dirs := []string{filepath.Dir(path)}
	if target, err := filepath.EvalSymlinks(path); err == nil && filepath.Dir(target) != dirs[0] {
		dirs = append(dirs, filepath.Dir(target))
	}
	return dirs
}

// mayReplace reports whether other users can replace files in a directory. The sticky bit, as on
// /tmp, prevents that.
func mayReplace(dir fs.FileInfo) bool {
	fileOwner, known := ownerOf(dir)
	return known && dir.Mode()&fs.ModeSticky == 0 && rightsOfOthers(dir.Mode(), fileOwner)&writeBits != 0
}

// readableByOthers reports whether the file is world-readable, or group-readable and owned by this
// user. Symbolic links are exempt, because Kubernetes mounts secrets as links to files with mode
// 0644, in containers without other users.
func readableByOthers(path string, info fs.FileInfo) bool {
	fileOwner, known := ownerOf(info)
	if link, err := os.Lstat(path); !known || err != nil || link.Mode()&fs.ModeSymlink != 0 || isReadOnly(path) {
		return false
	}
	readers := rightsOfOthers(info.Mode(), fileOwner) & readBits
	if fileOwner.uid != os.Geteuid() {
		readers &= otherBits
	}
	return readers != 0
}

// owner is a file's user and group.
type owner struct{ uid, gid int }

// shellQuote quotes text as one shell word, if necessary.
func shellQuote(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || strings.ContainsRune("\"'`$&|;<>()*?[]#~!{}\\", r) }) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
