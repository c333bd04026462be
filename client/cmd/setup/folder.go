package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// stagingDir holds new files until all are written. It also keeps a second command from saving.
const stagingDir = ".saving"

// folder is a cluster's folder, with changes that are not saved yet. The names of its files are
// relative, and have slashes.
type folder struct {
	// dir is the path that the user typed, and abs its absolute form.
	dir, abs string
	// seen has the files as they were read. Only these may be replaced.
	seen map[string]string
	// changed has the files to save.
	changed map[string]string
	// links has the targets of those changed files that are symbolic links.
	links map[string]string
	// copiedLinks reports whether save had to write copies in place of links.
	copiedLinks bool
	// removed has the files to delete.
	removed []string
}

func openFolder(dir string) (*folder, error) {
	if dir == "" {
		return nil, cli.UsageErrorf("--dir is empty; name the cluster's folder")
	}
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("finding the folder %s: %w", dir, err)
	}
	abs = filepath.ToSlash(abs)
	if strings.ContainsAny(abs, "\"`$\\{}|") || strings.ContainsFunc(abs, unicode.IsControl) {
		return nil, cli.UsageErrorf("the path %q has a character that is special in configuration files; choose another --dir", abs)
	}
	return &folder{dir: dir, abs: abs, seen: make(map[string]string), changed: make(map[string]string), links: make(map[string]string)}, nil
}

// path returns a file's path for messages and for the file system.
func (f *folder) path(name string) string { return filepath.Join(f.dir, filepath.FromSlash(name)) }

// absolute returns a file's path for other files.
func (f *folder) absolute(name string) string { return path.Join(f.abs, name) }

// word returns a file's path for a command that the user should run.
func (f *folder) word(name string) string { return quote(f.path(name)) }

const plainWord = `^[\pL\pN_./:,@+-]+$`

// quote makes one word of a path, for a shell, an environment file or a Caddyfile.
func quote(text string) string {
	if regexp.MustCompile(plainWord).MatchString(text) {
		return text
	}
	return `"` + text + `"`
}

// has reports whether a file is on the disk.
func (f *folder) has(name string) bool {
	_, err := os.Lstat(f.path(name))
	return err == nil
}

// glob returns the files on the disk that match a pattern.
func (f *folder) glob(pattern string) []string {
	names, _ := fs.Glob(os.DirFS(f.dir), pattern) // It fails only for a malformed pattern.
	return names
}

// read returns a file with its unsaved changes.
func (f *folder) read(name string) (string, error) {
	if text, ok := f.changed[name]; ok {
		return text, nil
	}
	data, err := os.ReadFile(f.path(name))
	if err != nil {
		return "", fmt.Errorf("reading the cluster's folder: %w", err)
	}
	if _, ok := f.seen[name]; !ok {
		f.seen[name] = string(data)
	}
	return string(data), nil
}

// write adds a file, or replaces one that was read.
func (f *folder) write(name, text string) { f.changed[name] = text }

// link is like write, but makes the file a link to another one with that text.
func (f *folder) link(name, target, text string) {
	f.write(name, text)
	f.links[name] = target
}

// remove deletes files if they exist, and their directories if those become empty.
func (f *folder) remove(names ...string) { f.removed = append(f.removed, names...) }

// save writes the changes. It writes all files before it moves any into place, so that a full disk
// changes nothing.
func (f *folder) save() error {
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return fmt.Errorf("creating the cluster's folder: %w", err)
	}
	staging := f.path(stagingDir)
	err := os.Mkdir(staging, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("another command is changing %s; if none is running, delete %s", f.dir, staging)
	}
	if err != nil {
		return fmt.Errorf("writing to the cluster's folder: %w", err)
	}
	defer func() { _ = os.RemoveAll(staging) }()

	names := slices.Sorted(maps.Keys(f.changed))
	for i, name := range names {
		if err := f.checkUnchanged(name); err != nil {
			return err
		}
		if err := f.stage(name, filepath.Join(staging, strconv.Itoa(i))); err != nil {
			return fmt.Errorf("writing %s: %w", f.path(name), err)
		}
	}

	for i, name := range names {
		if err := os.MkdirAll(filepath.Dir(f.path(name)), 0o700); err != nil {
			return fmt.Errorf("writing %s: %w", f.path(name), err)
		}
		if err := os.Rename(filepath.Join(staging, strconv.Itoa(i)), f.path(name)); err != nil {
			return fmt.Errorf("writing %s: %w", f.path(name), err)
		}
	}

	for _, name := range f.removed {
		if err := os.Remove(f.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("the changes are saved, but a file remains: %w", err)
		}
		_ = os.Remove(filepath.Dir(f.path(name))) // It fails while the directory has other files.
	}
	return nil
}

// stage writes a changed file to a temporary path. A link becomes a copy where the system allows no
// links, as Windows does by default.
func (f *folder) stage(name, temporary string) error {
	if target, ok := f.links[name]; ok {
		// Only the file proves success, because Wine reports it without making a link.
		_ = os.Symlink(filepath.FromSlash(target), temporary)
		if _, err := os.Lstat(temporary); err == nil {
			return nil
		}
		f.copiedLinks = true
	}
	return os.WriteFile(temporary, []byte(f.changed[name]), 0o600)
}

// checkUnchanged fails if saving a file would overwrite text that this command has not read.
func (f *folder) checkUnchanged(name string) error {
	before, wasRead := f.seen[name]
	if !wasRead {
		return f.checkAbsent(name)
	}
	if now, err := os.ReadFile(f.path(name)); err != nil || string(now) != before {
		return fmt.Errorf("%s has just been changed, so nothing was written; run this again", f.path(name))
	}
	return nil
}

func (f *folder) checkAbsent(name string) error {
	if f.has(name) {
		return cli.UsageErrorf("%s already exists, so nothing was written; move it away, or choose another --dir", f.path(name))
	}
	return nil
}
