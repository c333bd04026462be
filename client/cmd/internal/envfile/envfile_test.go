package envfile

import (
	"encoding/base64"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/testca"
)

const (
	token = "0123456789$abc#defghijklm" // #nosec G101 -- a sample
	plain = "LOCK_ADDR=a:1,b:2\nLOCK_ACCESS_TOKEN=" + token + "\n"
)

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestParseReadsFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	replace := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	want := map[string]string{"LOCK_ADDR": "a:1,b:2", "LOCK_ACCESS_TOKEN": token}
	for name, text := range map[string]string{
		"no final newline": strings.TrimSpace(plain),
		"Notepad":          "\ufeff" + replace("\n", "\r\n"),
		"UTF-16BE":         "\xfe\xff\x00" + strings.Join(strings.Split(plain, ""), "\x00"),
		"UTF-16":           "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00",
		"CR":               replace("\n", "\r"),
		"spaces":           replace("=", " = ", "\n", " \u00a0\n\n\t"),
		"export":           replace("LOCK", "export LOCK", "=", "='", "\n", "'; # it's ours\n"),
		"PowerShell":       replace("LOCK", "$Env:LOCK", "=", ` = "`, "\n", "\"\n"),
		"curly quotes":     replace("=", "=“", "\n", "”\n"),
		"comments":         "# caf\xe9\n; more\n" + replace("\n", " # was LOCK_ADDR=c\n"),
		"set twice":        "LOCK_ADDR=old\n" + plain,
		"other variables":  "PATH=/x\nPEM=\"--\nabc\n--\"\nOPEN='\n" + plain + "LAST=''",
	} {
		if got, err := parse([]byte(text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %q (%v)", name, got, err)
		}
	}
}

func TestErrorsNameTheCauseAndNoSecret(t *testing.T) {
	t.Parallel()
	file := func(text string) string { return write(t, t.TempDir(), "client.env", text) }
	for path, want := range map[string]string{
		"":                                   "the path is empty",
		"missing.env":                        "open missing.env",
		plain:                                "not its contents",
		token:                                "not its contents",
		file("A=" + token):                   "sets no variable",
		file("LOCK_ACCESS_TOKEN=\n" + token): "line 2 is not NAME=value",
		file(`LOCK_ACCESS_TOKEN="` + token):  "line 1 lacks a closing quote",
		file(`LOCK_ADDR="a" ` + token):       "line 1 has text after",
		file(strings.ReplaceAll(plain, "\n", "")): "line 1 sets several variables",
		file("L\x00O\x00"):                        "save it as UTF-8",
	} {
		_, err := Apply(nil, path, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), token) {
			t.Errorf("got %v, want %q without the token", err, want)
		}
	}
}

func TestFileReplacesVariablesAndOtherCredentials(t *testing.T) {
	t.Parallel()
	environ := []string{"LOCK_ADDR=prod", "LOCK_ACCESS_TOKEN_FILE=/prod", "LOCK_STATUS_USER=admin", "LOCK_NAME=ana"}
	got, err := Apply(environ, write(t, t.TempDir(), "client.env", plain), nil)
	if want := []string{"LOCK_NAME=ana", "LOCK_ACCESS_TOKEN=" + token, "LOCK_ADDR=a:1,b:2"}; !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestCopiedFolderFindsItsFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	beside, elsewhere := write(t, dir, "ca.pem", ""), write(t, t.TempDir(), "ca.pem", "")
	for named, want := range map[string]string{
		"ca.pem": beside, "/gone/teams/x/ca.pem": beside, `Q:\teams\x\ca.pem`: beside,
		elsewhere: elsewhere, "/gone/other.pem": "/gone/other.pem",
	} {
		got, err := Apply(nil, write(t, dir, "client.env", "LOCK_TLS_CA="+named), nil)
		if !slices.Equal(got, []string{"LOCK_TLS_CA=" + want}) {
			t.Errorf("%s: got %q (%v), want %s", named, got, err, want)
		}
	}
}

func TestNeighbourDoesNotReplaceAnEmbeddedCA(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	beside, elsewhere := write(t, dir, "ca.pem", ""), write(t, t.TempDir(), "ca.pem", "")
	for line, want := range map[string]string{
		"LOCK_TLS_CA=/gone/ca.pem":                    "LOCK_TLS_CA=/gone/ca.pem",
		"LOCK_TLS_CA=gone/ca.pem":                     "LOCK_TLS_CA=gone/ca.pem",
		"LOCK_TLS_CA=ca.pem":                          "LOCK_TLS_CA=" + beside,
		"LOCK_TLS_CA=" + elsewhere:                    "LOCK_TLS_CA=" + elsewhere,
		"LOCK_TLS_CA=/gone/ca.pem\nLOCK_TLS_CA_DATA=": "LOCK_TLS_CA=" + beside,
		"LOCK_TLS_CERT=/gone/ca.pem":                  "LOCK_TLS_CERT=" + beside,
	} {
		got, err := Apply(nil, write(t, dir, "client.env", "LOCK_TLS_CA_DATA=AAAA\n"+line), nil)
		if !slices.Contains(got, want) {
			t.Errorf("%q: got %q (%v), want %s", line, got, err, want)
		}
	}
}

// newRoot returns the certificate of a new CA as PEM.
func newRoot(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ca.pem")
	if err := testca.WriteRoots(path, testca.New()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestNeighbourServesOnlyWithExactlyTheEmbeddedCAs(t *testing.T) {
	t.Parallel()
	first, second, foreign := newRoot(t), newRoot(t), newRoot(t)
	dir := t.TempDir()
	env := write(t, dir, "client.env", "LOCK_TLS_CA=/gone/ca.pem\nLOCK_TLS_CA_DATA="+base64.StdEncoding.EncodeToString([]byte(first+second)))
	for name, test := range map[string]struct {
		text   string
		serves bool
	}{
		"a copy":                 {first + second, true},
		"another order and CRLF": {strings.ReplaceAll(second+first, "\n", "\r\n"), true},
		"a foreign CA":           {foreign, false},
		"a missing CA":           {first, false},
		"a further CA":           {first + second + foreign, false},
	} {
		want := write(t, dir, "ca.pem", test.text)
		if !test.serves {
			want = "/gone/ca.pem"
		}
		got, err := Apply(nil, env, nil)
		if !slices.Contains(got, "LOCK_TLS_CA="+want) {
			t.Errorf("%s: got %.80q (%v), want %s", name, got, err, want)
		}
	}
}

func TestFileOfAnotherUserDoesNotReplaceAMissingOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Chown(write(t, dir, "ca.pem", ""), 4711, 4711); err != nil {
		t.Skip("only root can give a file away")
	}
	if got := locate("/gone/ca.pem", write(t, dir, "client.env", plain), ""); got != "/gone/ca.pem" {
		t.Errorf("got %s", got)
	}
}

func TestModeOfTheFileIsChecked(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes")
	}
	for _, c := range []struct {
		text         string
		mode         os.FileMode
		warns, fails bool
	}{{plain, 0o644, true, false}, {"LOCK_ADDR=a", 0o644, false, false}, {"LOCK_ADDR=a", 0o666, false, true}} {
		path := write(t, t.TempDir(), "client.env", c.text)
		if err := os.Chmod(path, c.mode); err != nil {
			t.Fatal(err)
		}
		warned := false
		if _, err := Apply(nil, path, func(string) { warned = true }); warned != c.warns || (err != nil) != c.fails {
			t.Errorf("%+v: warned %t, error %v", c, warned, err)
		}
	}
}

func TestFileWithACAReplacesBothFormsOfAnother(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"LOCK_TLS_CA=/gone/ca.pem", "LOCK_TLS_CA_DATA=a+/b=="} {
		got, err := Apply([]string{"LOCK_TLS_CA=/prod", "LOCK_TLS_CA_DATA=prod"}, write(t, t.TempDir(), "client.env", line), nil)
		if !slices.Equal(got, []string{line}) {
			t.Errorf("got %q (%v), want only %q", got, err, line)
		}
	}
}
