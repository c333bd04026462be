//go:build unix

package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const testToken = "0123456789abcdefghijklmnop"

// privateFile writes a token file into a new directory, with the given modes.
func privateFile(t *testing.T, folder, file os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "team a", "token")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(testToken), 0o600); err != nil {
		t.Fatal(err)
	}
	chmod(t, path, file)
	chmod(t, filepath.Dir(path), folder)
	return path
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

// captureWarnings returns a source and a function that returns its warnings so far.
func captureWarnings() (Source, func() string) {
	var all strings.Builder
	return Source{Warn: func(message string) { all.WriteString(message) }}, all.String
}

func TestPrivateFileModes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		folder, file     os.FileMode
		refused, warning string
	}{
		{0o700, 0o600, "", ""},
		{0o755, 0o400, "", ""},
		{0o777 | os.ModeSticky, 0o600, "", ""},
		{0o755, 0o644, "", "has mode 0644, so others can read it; run chmod 600 '"},
		{0o755, 0o666, "has mode 0666, so others can write it; run chmod 600 '", ""},
		{0o755, 0o602, "has mode 0602, so others can write it", ""},
		{0o777, 0o600, "with mode 0777, so others can replace it; run chmod go-w '", ""},
		{0o702, 0o600, "with mode 0702", ""},
	} {
		name := fmt.Sprintf("mode %o in a folder %v", c.file, c.folder)
		path := privateFile(t, c.folder, c.file)
		source, warnings := captureWarnings()
		text, err := source.ReadPrivate(path)
		if (err != nil) != (c.refused != "") || err != nil && !(strings.Contains(err.Error(), c.refused) && strings.Contains(err.Error(), path)) {
			t.Errorf("%s: error %v, want %q", name, err, c.refused)
		}
		if (err == nil) != (string(text) == testToken) {
			t.Errorf("%s: got content %q", name, text)
		}
		if got := warnings(); (got != "") != (c.warning != "") || !strings.Contains(got, c.warning) {
			t.Errorf("%s: got warnings %q, want %q", name, got, c.warning)
		}
	}
}

// Systems with a private group per user create files with mode 0664.
func TestPrivateGroupCountsAsOwner(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode        os.FileMode
		of          owner
		write, read bool
	}{
		{0o664, owner{1000, 1000}, false, true},
		{0o660, owner{1000, 1000}, false, false},
		{0o660, owner{1000, 100}, true, true},
		{0o640, owner{0, 998}, false, true},
		{0o602, owner{1000, 1000}, true, false},
		{0o600, owner{1000, 100}, false, false},
	} {
		rights := rightsOfOthers(c.mode, c.of)
		if write, read := rights&writeBits != 0, rights&readBits != 0; write != c.write || read != c.read {
			t.Errorf("mode %o of %v: others may write: %t, read: %t", c.mode, c.of, write, read)
		}
	}
}

// A service that reads a file owned by root must keep its access after following the advice.
func TestRestrictCommandKeepsReaderAccess(t *testing.T) {
	t.Parallel()
	root, service := owner{0, 0}, owner{998, 997}
	for _, c := range []struct {
		of, reader owner
		want       string
	}{
		{service, service, "chmod 600 /token"},
		{service, root, "chmod 600 /token"},
		{root, service, "chown :997 /token && chmod 640 /token"},
	} {
		if got := restrictCommand("/token", c.of, c.reader); got != c.want {
			t.Errorf("a file of %v for %v: %q, want %q", c.of, c.reader, got, c.want)
		}
	}
}

// Kubernetes mounts a Secret as links to files that all may read, in folders that are
// sticky and writable.
func TestKubernetesSecretIsReadWithoutWarning(t *testing.T) {
	t.Parallel()
	for _, mode := range []os.FileMode{0o644, 0o440} {
		volume := t.TempDir()
		version := filepath.Join(volume, "..2026_12_24_20_57_28.1")
		if err := os.Mkdir(version, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(version, "token"), []byte(testToken), 0o600); err != nil {
			t.Fatal(err)
		}
		chmod(t, filepath.Join(version, "token"), mode)
		for link, target := range map[string]string{"..data": filepath.Base(version), "token": "..data/token"} {
			if err := os.Symlink(target, filepath.Join(volume, link)); err != nil {
				t.Fatal(err)
			}
		}
		chmod(t, volume, 0o777|os.ModeSticky)
		source, warnings := captureWarnings()
		if text, err := source.ReadPrivate(filepath.Join(volume, "token")); err != nil || string(text) != testToken || warnings() != "" {
			t.Errorf("mode %o: %q (%v), warnings %q", mode, text, err, warnings())
		}
		// The target of a link is still checked for writers.
		chmod(t, filepath.Join(version, "token"), 0o666)
		if _, err := source.ReadPrivate(filepath.Join(volume, "token")); err == nil {
			t.Error("a file behind a link is read although others may write it")
		}
		chmod(t, filepath.Join(version, "token"), 0o600)
		chmod(t, version, 0o777)
		if _, err := source.ReadPrivate(filepath.Join(volume, "token")); err == nil {
			t.Error("a file behind a link is read although others may replace it")
		}
	}
}

// A shell hands over <(pass show lock) as a pipe.
func TestPrivateFileMayBePipe(t *testing.T) {
	t.Parallel()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if _, err := writer.WriteString(testToken); err != nil {
		t.Fatal(err)
	}
	_ = writer.Close()
	source, warnings := captureWarnings()
	if text, err := source.ReadPrivate(fmt.Sprintf("/dev/fd/%d", reader.Fd())); err != nil || string(text) != testToken || warnings() != "" {
		t.Errorf("%q (%v), warnings %q", text, err, warnings())
	}
}

func TestPasswordFileMayHaveAByteOrderMark(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"pé\n", "\ufeffpé\r\n", "\xff\xfep\x00\xe9\x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe9"} {
		path := privateFile(t, 0o700, 0o600)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		source, _ := captureWarnings()
		if got, err := source.ReadPassword(path); got != "pé" || err != nil {
			t.Errorf("%q: got %q and %v", content, got, err)
		}
	}
}
