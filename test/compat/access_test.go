package compat

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// teams is how many clients the rules name.
const teams = 12

func teamToken(i int) string { return fmt.Sprintf("compat-compat-compat-team-%d", i) }

// someRules returns lines that allow a few things.
func someRules(r *rand.Rand) string {
	keys := []string{"*", "a*", "a/*", "a/b", "a/b/*", "b", "{user}.x", "{user}*"}
	var lines strings.Builder
	for range r.IntN(4) {
		right := []string{"acquire", "release", "query"}[r.IntN(3)]
		fmt.Fprintf(&lines, "allow %s %s\n", right, strings.Join(keys[r.IntN(4):][:1+r.IntN(4)], " "))
	}
	return lines.String()
}

// accessOptions are a block access as the earlier commit knows it.
func accessOptions(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 0))
	var block strings.Builder
	fmt.Fprintf(&block, "access {\nallow query b\n%s", someRules(r))
	for i := range teams {
		fmt.Fprintf(&block, "client team-%d {\ntoken_sha256 %x\n%s}\n", i, sha256.Sum256([]byte(teamToken(i))), someRules(r))
	}
	return block.String() + "}\n"
}

// number is what differs between two runs: a token, or what is left of a lease.
var number = regexp.MustCompile(`\b[0-9]{2,}(\.[0-9]+)?\b`)

// answers returns what a client is told that asks for everything. An empty token is a client
// without a name.
func answers(t *testing.T, addr, token string) (all []string) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, clustertest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(clustertest.Patience))
	replies := bufio.NewReader(conn)
	ask := func(format string, args ...any) string {
		line := fmt.Sprintf(format, args...)
		_, _ = fmt.Fprintln(conn, line)
		reply, err := replies.ReadString('\n')
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		all = append(all, number.ReplaceAllString(line+": "+reply, "N"))
		return reply
	}
	ask("%s", strings.TrimSpace("H a-client-of-this-test 1 "+token))
	for _, key := range []string{"a", "a/", "a/b", "a/b/c", "b", "bb", "{user}.x", "c"} {
		granted := "10"
		if words := strings.Fields(ask("A 30 try %s", key)); words[0] == "A" {
			granted = words[1]
		}
		ask("Q %s", key)
		ask("K %s 30 %s", granted, key)
		ask("R %s %s", granted, key)
	}
	return all
}

// Rules of the earlier commit allow and deny the same now, to every client.
func TestRollingOldAccessRulesMeanWhatTheyMeant(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	for seed := range uint64(3) {
		var told [2][][]string
		for i, binary := range []string{program, ""} {
			config := lone(binary)
			config.Options = accessOptions(seed)
			addr := clustertest.Start(t, config).Nodes[0].Addr
			told[i] = append(told[i], answers(t, addr, ""))
			for team := range teams {
				told[i] = append(told[i], answers(t, addr, teamToken(team)))
			}
		}
		for who := range told[0] {
			if !slices.Equal(told[0][who], told[1][who]) {
				t.Errorf("seed %d: client %d was told\n%q\nand now\n%q", seed, who, told[0][who], told[1][who])
			}
		}
	}
}
