package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestDrainWaitsUntilTheOtherVotersAreAMajority(t *testing.T) {
	t.Parallel()
	// The first node is drained. A node is a voter in sync (+), a voter that is not (-), or no voter (o).
	for nodes, want := range map[string]string{
		"+++": "", "+-+": "first get n1 back", "++o+": "", "++-o": "first get n2 or n3 back",
		"+++-+": "", "+-+-+": "first get n1 or n3 back", "o+-+": "", "-++": "", "++": "", "+oo": "",
	} {
		voters := len(nodes) - strings.Count(nodes, "o")
		state := adminapi.Status{Quorum: &adminapi.Quorum{Voters: voters, Needed: voters/2 + 1, Majority: true}}
		for i, n := range nodes {
			state.Peers = append(state.Peers, adminapi.Peer{Address: fmt.Sprint("n", i), This: i == 0, Voter: n != 'o', Synced: n == '+'})
		}
		if err := checkMajorityWithout(&state); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want the error %q", nodes, err, want)
		}
	}
}
