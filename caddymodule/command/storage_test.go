package command

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/caddyserver/caddy/v2/modules/filestorage"

	"github.com/caddylock/caddylock/test/caddytest"
)

const nodeID = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// siteFiles belong to Caddy, although their names resemble those of the node's files.
var siteFiles = map[string]string{
	"certificates/local/lock/lock.crt":           "certificate of the host lock",
	"certificates/local/caddylock/caddylock.key": "key of the host caddylock",
	"pki/authorities/local/root.key":             strings.Repeat("larger than a pipe ", 10_000),
}

// filesOfNode returns a node's files in a data directory that lies at prefix in the storage.
func filesOfNode(prefix, content string) map[string]string {
	files := map[string]string{"caddylock/" + nodeID + "/node/state": content}
	for _, name := range []string{"node.id", "node.lock", "journal/manifest", "journal/segment-0", "history/history"} {
		files[prefix+"lock/"+name] = content
	}
	return files
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newStorage returns a home whose configuration has the storage "storage", with these files.
func newStorage(t *testing.T, sets ...map[string]string) *caddytest.Home {
	t.Helper()
	home := caddytest.NewHome(t)
	home.Write("{\n\tstorage file_system " + home.Path("storage") + "\n}\n")
	for _, files := range sets {
		for name, content := range files {
			file := home.Path("storage/" + name)
			must(t, os.MkdirAll(filepath.Dir(file), 0o700))
			must(t, os.WriteFile(file, []byte(content), 0o600))
		}
	}
	return home
}

func caddyStorage(home *caddytest.Home, stdin []byte, args ...string) (stdout []byte, stderr string, err error) {
	var errs strings.Builder
	cmd := home.Command(append([]string{"storage", "--config", home.Path("Caddyfile")}, args...)...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &errs
	stdout, err = cmd.Output()
	return stdout, errs.String(), err
}

func pack(t *testing.T, sets ...map[string]string) []byte {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, files := range sets {
		for name, content := range files {
			must(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}))
			_, err := io.WriteString(w, content)
			must(t, err)
		}
	}
	must(t, w.Close())
	return archive.Bytes()
}

func unpack(t *testing.T, archive []byte) map[string]string {
	t.Helper()
	files := make(map[string]string)
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		must(t, err)
		content, err := io.ReadAll(r)
		must(t, err)
		files[header.Name] = string(content)
	}
}

func TestProcessExportHasTheSitesFilesAndNoneOfTheNode(t *testing.T) {
	t.Parallel()
	home := newStorage(t, siteFiles, filesOfNode("", "locks"), filesOfNode("data/caddy/", "locks"))
	piped, stderr, err := caddyStorage(home, nil, "export", "--output", "-")
	must(t, err)
	wantPart(t, stderr, "Leaving out the lock node's files")

	_, _, err = caddyStorage(home, nil, "export", "--output", home.Path("storage.tar"))
	must(t, err)
	saved, err := os.ReadFile(home.Path("storage.tar"))
	must(t, err)

	for _, archive := range [][]byte{piped, saved} {
		if got := unpack(t, archive); !maps.Equal(got, siteFiles) {
			t.Errorf("got the files %.40q, want only those of the sites", got)
		}
	}
}

func TestProcessImportRestoresTheSitesFilesAndNoneOfTheNode(t *testing.T) {
	t.Parallel()
	archive := pack(t, filesOfNode("", "outdated"), siteFiles, filesOfNode("./data/caddy/", "outdated"))
	for name, own := range map[string]map[string]string{"beside a node": filesOfNode("", "current"), "on a new machine": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := newStorage(t, own)
			_, _, err := caddyStorage(home, archive, "import", "--input", "-")
			must(t, err)

			for _, files := range []map[string]string{siteFiles, filesOfNode("", ""), filesOfNode("data/caddy/", "")} {
				for file := range files {
					got, _ := os.ReadFile(home.Path("storage/" + file))
					if want := siteFiles[file] + own[file]; string(got) != want {
						t.Errorf("%s has %.40q, want %.40q", file, got, want)
					}
				}
			}
		})
	}
}

func TestProcessImportKeepsTheJobsOfSeveralNodesApart(t *testing.T) {
	t.Parallel()
	const first, second = "caddylock/" + nodeID + "/node/", "caddylock/" + nodeID + "2/node/"
	home := newStorage(t, map[string]string{first + "last-grants": "current"})
	archive := pack(t, map[string]string{first + "last-grants": "first", "./" + second + "last-grants": "second"})
	_, stderr, err := caddyStorage(home, archive, "import", "--input", "-")
	must(t, err)
	wantPart(t, stderr, "at its next start")

	for file, want := range map[string]string{
		first + "last-grants": "current", first + "imported-grants": "first",
		second + "last-grants": "", second + "imported-grants": "second", "caddylock/imported-grants": "",
	} {
		if got, _ := os.ReadFile(home.Path("storage/" + file)); string(got) != want {
			t.Errorf("%s has %q, want %q", file, got, want)
		}
	}
}

func TestProcessImportOfADamagedArchiveFails(t *testing.T) {
	t.Parallel()
	for name, archive := range map[string][]byte{
		"no archive":                bytes.Repeat([]byte("text"), 1000),
		"cut in a file of the node": pack(t, map[string]string{"lock/node.id": nodeID})[:520],
		"cut in the file of a site": pack(t, map[string]string{"site.key": "the whole key"})[:520],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := newStorage(t)
			stdout, stderr, err := caddyStorage(home, archive, "import", "--input", "-")
			if err == nil || len(stdout) > 0 {
				t.Errorf("got the error %v and the output %q, want only a failure; stderr %q", err, stdout, stderr)
			}
			if _, err := os.Stat(home.Path("storage/site.key")); err == nil {
				t.Error("a part of a file was imported")
			}
		})
	}
}

func TestProcessFailedExportNamesItsCauseAndKeepsTheEarlierArchive(t *testing.T) {
	t.Parallel()
	home := newStorage(t, siteFiles)
	_, stderr, err := caddyStorage(home, nil, "export", "--output", home.Path("missing/storage.tar"))
	if err == nil {
		t.Error("an export into a missing directory succeeded")
	}
	wantPart(t, stderr, "storage.tar")

	must(t, os.WriteFile(home.Path("storage.tar"), []byte("earlier"), 0o600))
	home.Write("{\n\tmisspelt\n}\n")
	_, stderr, err = caddyStorage(home, nil, "export", "--output", home.Path("storage.tar"))
	wantPart(t, stderr, "misspelt")
	if got, _ := os.ReadFile(home.Path("storage.tar")); err == nil || string(got) != "earlier" {
		t.Errorf("got the error %v and the archive %.40q, want a failure and the earlier archive", err, got)
	}
}
