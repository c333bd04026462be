package compat

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// teams is the number of identities in the rules.
const teams = 12

func teamToken(i int) string { return fmt.Sprintf("compat-compat-compat-team-%d", i) }

// randomRules returns up to three random allow lines.
func randomRules(r *rand.Rand) string {
	keys := []string{"*", "a*", "a/*", "a/b", "a/b/*", "b", "{user}.x", "{user}*"}
	var lines strings.Builder
	for range r.IntN(4) {
		right := []string{"acquire", "release", "query"}[r.IntN(3)]
		fmt.Fprintf(&lines, "allow %s %s\n", right, strings.Join(keys[r.IntN(4):][:1+r.IntN(4)], " "))
	}
	return lines.String()
}

// accessOptions returns a random access block.
func accessOptions(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 0))
	var block strings.Builder
	fmt.Fprintf(&block, "access {\nallow query b\n%s", randomRules(r))
	for i := range teams {
		fmt.Fprintf(&block, "client team-%d {\ntoken_sha256 %x\n%s}\n", i, sha256.Sum256([]byte(teamToken(i))), randomRules(r))
	}
	return block.String() + "}\n"
}

// number matches tokens and remaining leases, which differ between runs.
var number = regexp.MustCompile(`\b[0-9]{2,}(\.[0-9]+)?\b`)

// transcript tries every operation on a set of keys and returns the requests with their replies.
// With an empty token the client is anonymous.
func transcript(t *testing.T, n *clustertest.Node, token string) (all []string) {
	t.Helper()
	c := nodetest.Dial(t, n.Addr)
	defer c.HangUp()
	ask := func(format string, args ...any) string {
		line := fmt.Sprintf(format, args...)
		reply := c.Call(line)
		all = append(all, number.ReplaceAllString(line+": "+reply, "N"))
		return reply
	}
	ask("%s", strings.TrimSpace("H a-client-of-this-test 1 "+token))
	for _, key := range []string{"a", "a/", "a/b", "a/b/c", "b", "bb", "{user}.x", "c"} {
		granted := "10"
		if words := strings.Split(ask("A 30 try %s", key), " "); words[0] == "A" {
			granted = words[1]
		}
		ask("Q %s", key)
		ask("K %s 30 %s", granted, key)
		ask("R %s %s", granted, key)
	}
	return all
}

// Access rules written for an earlier commit still allow and deny the same requests.
func TestRollingOldAccessRulesKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	for seed := range uint64(3) {
		var transcripts [2][][]string
		for i, binary := range []string{program, ""} {
			config := singleNode(binary)
			config.Options = accessOptions(seed)
			node := clustertest.Start(t, config).Nodes[0]
			transcripts[i] = append(transcripts[i], transcript(t, node, ""))
			for team := range teams {
				transcripts[i] = append(transcripts[i], transcript(t, node, teamToken(team)))
			}
		}
		for client := range transcripts[0] {
			if !slices.Equal(transcripts[0][client], transcripts[1][client]) {
				t.Errorf("seed %d: client %d got from the earlier commit\n%q\nand from this one\n%q", seed, client, transcripts[0][client], transcripts[1][client])
			}
		}
	}
}
