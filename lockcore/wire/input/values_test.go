package input

import (
	"strings"
	"testing"
	"unicode/utf16"
)

func TestValueExtractsSecret(t *testing.T) {
	t.Parallel()
	const secret = "SBQMZ3XUVYEPNKMZ5O2J4YTI4A=="
	windows := string([]byte{0xff, 0xfe})
	for _, unit := range utf16.Encode([]rune("LOCK_X=" + secret + "\r\n")) {
		windows += string([]byte{byte(unit), byte(unit >> 8)})
	}
	for _, text := range []string{
		secret, secret + "\n", " " + secret + "\r\n", "\ufeff" + secret, `"` + secret + `"`, "“" + secret + "”", "'" + secret + "'\n", secret + "\u200b\u00a0",
		"LOCK_X=" + secret, "LOCK_X=" + secret + "\ntoken_sha256 abc\n", "export LOCK_X='" + secret + "'\r\n", "\ufeffLOCK_X=\"" + secret + "\"", "LOCK_X: " + secret,
		"# a comment\nLOCK_ADDR=a:1\nLOCK_X = " + secret + "\n", `$env:LOCK_X="` + secret + `"`, "LOCK_X " + secret, "# a comment\rlock_x=" + secret + "\r", windows,
	} {
		if got := Value("LOCK_X", text); got != secret {
			t.Errorf("Value(%q) = %q, want the secret", text, got)
		}
	}
	for _, text := range []string{"LOCK_XY=" + secret, "a b", `a"b"`, `"a`, "", `"`} {
		if got := Value("LOCK_X", text); got != text {
			t.Errorf("Value(%q) = %q, want it unchanged", text, got)
		}
	}
}

func TestTokenDropsComments(t *testing.T) {
	t.Parallel()
	const token = "SBQMZ3#UVYEPNKMZ5O2J4YTI4A"
	for _, format := range []string{
		"T", "# why\nT\n", "\ufeff#why\r\n\r\nT\r\n#OLD\r\n", "# why\rT\r", "T # why", "'T'\t#why", "// why\n; why\nT", "LOCK_X=T # why", "#LOCK_X=OLD\nLOCK_X=\"T\" # it's new",
	} {
		text := strings.Replace(format, "T", token, 1)
		if got := Token("LOCK_X", text); got != token {
			t.Errorf("Token(%q) = %q, want the token", text, got)
		}
	}
	if got := Token("LOCK_X", "#"+token+"\n"); got != "#"+token {
		t.Errorf("a token that begins with # became %q", got)
	}
}

// A cluster's secret may be any bytes, and the nodes of two releases must derive the same key from it.
func TestValueKeepsBytesThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	const secret = "a\xff\xfe\x80\xc3z"
	for _, text := range []string{secret, "\ufeff" + secret + "\n"} {
		if got := Value("LOCK_X", text); got != secret {
			t.Errorf("Value(%q) = %q, want %q", text, got, secret)
		}
	}
}

func TestPEMFilesLoseTheirByteOrderMarks(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"a\nb", "\ufeffa\nb", "\ufeffa\n\ufeffb", "\xff\xfea\x00\n\x00b\x00"} {
		if got := string(DecodePEM([]byte(file))); got != "a\nb" {
			t.Errorf("%q: got %q", file, got)
		}
	}
}

func TestAddressThatHasSwallowedASecretIsNotQuoted(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"a:1 LOCK_SECRET=hunter2", "a:1,\rOLD_LOCK_SECRET=hunter2", "unix//s LOCK_ACCESS_TOKEN: hunter2"} {
		_, one := Address(text)
		_, list := Addresses(text)
		for _, err := range []error{one, list} {
			if err == nil || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%q: got %v, want an error without the secret", text, err)
			}
		}
	}
	for _, path := range []string{"/run/secrets/LOCK_ACCESS_TOKEN", "'/run/secrets/LOCK_SECRET'\n", "/LOCK_SECRET/file"} {
		if err := CheckNoSecret(path); err != nil {
			t.Errorf("%q: %v", path, err)
		}
	}
}
