package quorum

import (
	"strings"
	"testing"
)

func TestDifferenceIgnoresOrder(t *testing.T) {
	t.Parallel()
	if got := strings.Join(difference([]string{"a", "b", "c"}, []string{"d", "c", "a"}), " "); got != "b d" {
		t.Errorf("got %q, want b d", got)
	}
}
