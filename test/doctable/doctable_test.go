package doctable

import "testing"

const otherTable = "<!-- generated: other -->\nkept\n<!-- end -->\n"

func TestOnlyTheNamedTableIsReplaced(t *testing.T) {
	page := otherTable + "<!-- generated: codes -->\nstale\n<!-- end -->\nProse.\n"
	got, err := replace(page, "codes", [][]string{{"a", "b"}, {"x|y", "two\nlines"}})
	want := otherTable + "<!-- generated: codes -->\n\n| a | b |\n|---|---|\n| x\\|y | two lines |\n\n<!-- end -->\nProse.\n"
	if got != want || err != nil {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
}

func TestMissingMarkIsAnError(t *testing.T) {
	for _, page := range []string{otherTable, "<!-- generated: codes -->\n", "<!-- generated: codes -->\nProse.\n" + otherTable} {
		if _, err := replace(page, "codes", nil); err == nil {
			t.Errorf("got no error for %q", page)
		}
	}
}
