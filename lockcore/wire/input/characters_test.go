package input

import "testing"

func TestAWordIsReadAsAPlainKeyboardWritesIt(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"！Ａ～": "!A~", "٠١٢٣٤٥٦٧٨٩": "0123456789", "۰۱۲۳۴۵۶۷۸۹": "0123456789", `""`: "", "“”": "", `"`: `"`,
	} {
		if got := Word(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
