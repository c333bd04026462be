package input

import "testing"

func TestWordReplacesLookAlikes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"！Ａ～": "!A~", "٠١٢٣٤٥٦٧٨٩": "0123456789", "۰۱۲۳۴۵۶۷۸۹": "0123456789", `""`: "", "“”": "", `"`: `"`,
	} {
		if got := Word(text); got != want {
			t.Errorf("Word(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestStrayNamesMisplacedCharacters(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		"backup/db,": "the character ,", "a,b": "the character ,", "“backup/db”": "the character “ (U+201C)", "'x'": "the character '", "x、y": "the character 、 (U+3001)",
		"０": "the character ０ (U+FF10)", "a\u200bb": "an invisible character (U+200B)", "１": "the character １ (U+FF11)", "backup/＊": "the character ＊ (U+FF0A)", "می\u200c\u200c": "an invisible character (U+200C)",
	} {
		if got := Stray(word, ","); got != want {
			t.Errorf("Stray(%q) = %q, want %q", word, got, want)
		}
	}
	for _, word := range []string{"backup/db", "o'brien/x", "l’été", "日本/鍵", "می\u200cخواهم", "سال/۱۴۰۳", "{env.PREFIX}*", "größe", "a:b;c=1", "👩‍🚀", ""} {
		if got := Stray(word, ","); got != "" {
			t.Errorf("Stray(%q) = %s, want none", word, got)
		}
	}
}
