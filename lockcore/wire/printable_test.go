package wire

import (
	"strconv"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestPrintableKeepsNormalText(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", "orders/42", `a "quoted" key`, "größe", "naïve", "日本語のキー", "ключ", "مفتاح", "कुंजी", "열쇠", "🔑 42 €", `C:\Users\web`, `50\50`,
	} {
		if Printable(text) != text || PrintableName(text) != text {
			t.Errorf("%q is printed as %q, and as a name as %q", text, Printable(text), PrintableName(text))
		}
	}
}

func TestPrintableEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a\nb\x00": `a\nb\x00`, "\x1b[2J": `\x1b[2J`, "\x7f": `\x7f`, "\u009b2J": `\u009b2J`, "\u202egro": `\u202egro`,
		"\xff\xc3": `\xff\xc3`, "\ufffd": "\ufffd", "\u200b": `\u200b`, "\U000e0001": `\U000e0001`, "\ufeff": `\ufeff`, "\u2028": `\u2028`,
	} {
		if got := Printable(text); got != want {
			t.Errorf("%+q is printed as %q, want %q", text, got, want)
		}
		if got := PrintableName(text); got != want {
			t.Errorf("as a name %+q is printed as %q, want %q", text, got, want)
		}
	}
	if got := Printable(`reading "a\x00b"` + "\n"); got != `reading "a\x00b"\n` {
		t.Errorf("got %q, want the existing escape unchanged", got)
	}
	for text, want := range map[string]string{`\u202e`: `\\u202e`, `a\\b`: `a\\\\b`, "\\\x00": `\\\x00`} {
		if got := PrintableName(text); got != want {
			t.Errorf("the name %+q is printed as %q, want %q", text, got, want)
		}
	}
}

func FuzzPrintable(f *testing.F) {
	for _, text := range []string{"a", "\x1b", `\x1b`, `\\x1b`, "\u202e", `\u202e`, "\xff", `\xff`, `\`, `\\`, "\\\n", `\n`, `\"`, `\'`, `\101`} {
		f.Add(text, `\`+text)
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		for _, text := range []string{Printable(a), PrintableName(a)} {
			if !utf8.ValidString(text) {
				t.Errorf("%+q is printed as %+q, which is not UTF-8", a, text)
			}
			for _, r := range text {
				if unicode.In(r, unicode.C, unicode.Zl, unicode.Zp) || !strconv.IsPrint(r) {
					t.Errorf("%+q is printed as %+q, with %U in it", a, text, r)
				}
			}
		}
		if a != b && PrintableName(a) == PrintableName(b) {
			t.Errorf("%+q and %+q are both printed as %q", a, b, PrintableName(a))
		}
	})
}

func TestBackslashesAreDoubledOnlyInANameWithAnEscape(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		`c:\docs\old`:  `c:\docs\old`,
		`c:\docs\new`:  `c:\\docs\\new`,
		"\ufffd\\docs": "\ufffd\\docs", // the replacement character is text
	} {
		if got := PrintableName(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}
}
