package wire

import (
	"strings"
	"testing"
)

func TestChildLearnsOnlyTheMarksThatItsIDCanHold(t *testing.T) {
	t.Parallel()
	parents := ""
	for _, want := range []struct{ random, lineage string }{
		{"aaaaaaaaaaaaaaaaaaaaaa", "aaaa"},
		{"bbbbbbbbb_aaaabbbbbbbb", "bbbbaaaabbbb"},
		{"ccccccccc_bbbbaaaabbbb", "ccccbbbbaaaa"},
		{"ddddddddd_ccccbbbbaaaa", "ddddccccbbbb"},
		{"eeeeeeeee_ddddccccbbbb", "eeeeddddcccc"},
	} {
		random := WithParents(strings.Repeat(want.random[:1], randomLength), parents)
		expectLine(t, random, want.random)
		parents = Lineage(ClientID("job", "web3", random))
		expectLine(t, parents, want.lineage)
	}
	expectLine(t, Lineage(ClientID("", "web3", client)), "")
}

func TestInvalidParentsLeaveTheIDAlone(t *testing.T) {
	t.Parallel()
	for _, parents := range []string{"", "abc", "abcde", "ab.d", "ab d", "ab\nd", "ab\u0161", "abc\xff"} {
		expectLine(t, WithParents(client, parents), client)
	}
}
