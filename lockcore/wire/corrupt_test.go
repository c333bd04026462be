package wire

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// matchReference checks that both parsers agree on a line.
func matchReference(t *testing.T, line string) {
	t.Helper()
	if problem := compareWithReference(line); problem != "" {
		t.Error(problem)
	}
}

func TestSingleByteEditsMatchReference(t *testing.T) {
	t.Parallel()
	for _, c := range requests {
		for i := range len(c.line) {
			for _, piece := range []string{"", " ", "\r", "\n", "0", "9", ".", "/", "*", "#", "\x00", "A"} {
				for _, line := range []string{c.line[:i] + piece, c.line[:i] + piece + c.line[i:], c.line[:i] + piece + c.line[i+1:]} {
					matchReference(t, line)
				}
			}
		}
	}
}

// Digits are parsed eight at a time. A carry from a neighbouring byte must not hide an invalid one.
func TestCorruptTokensMatchReference(t *testing.T) {
	t.Parallel()
	for i := range len(maxUint) {
		for b := range 256 {
			edited := maxUint[:i] + string([]byte{byte(b)}) + maxUint[i+1:]
			matchReference(t, "R "+edited+" k")
			matchReference(t, "R "+edited[1:]+" k")
			matchReference(t, "P#"+edited[:i+1])
		}
	}
}

func TestTokensOfEqualBytesMatchReference(t *testing.T) {
	t.Parallel()
	for b := range 256 {
		matchReference(t, "R "+strings.Repeat(string([]byte{byte(b)}), 8)+" k")
	}
}

// Otherwise the comparison with the reference parser would miss whole branches.
func TestCorruptRequestsReachEveryOutcome(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for seed := range uint64(seeds) {
		r := newRand(seed)
		line := corrupt(r, strings.TrimSuffix(request(anyRequest(r)), "\n"))
		var q Request
		switch err := ParseRequest([]byte(line), &q).(type) {
		case nil:
			seen["accepted"]++
		default:
			seen[err.Error()]++
		}
	}
	for _, outcome := range []string{
		"accepted", CodeBadKey.Error(), CodeBadLease.Error(), CodeBadLimit.Error(), CodeBadWait.Error(), wantOp.Error(), wantTag.Error(), wantAcquire.Error(),
		wantRelease.Error(), wantKeep.Error(), wantCancel.Error(), wantQuery.Error(), wantHello.Error(), wantAccess.Error(), wantGiveUp.Error(), wantPing.Error(),
	} {
		if seen[outcome] == 0 {
			t.Errorf("no line was %s", outcome)
		}
	}
}

// anyBadKey returns a key of any bytes but LF, as a refusal may have to repeat it.
func anyBadKey(r *rand.Rand) []byte {
	key := make([]byte, r.IntN(anyOf(r, 2, 20, maxRefusedKey+1)))
	for i := range key {
		if key[i] = anyOf(r, byte(r.Uint32()), ' ', '\r', 0); key[i] == '\n' {
			key[i] = '\r'
		}
	}
	return key
}

func TestBadKeyRefusalsRoundTrip(t *testing.T) {
	t.Parallel()
	for seed := range rounds(seeds) {
		r := newRand(seed)
		q := anyRequest(r)
		if q.Op.hasKey() {
			q.Key = anyBadKey(r)
		}
		want := refusal(&q, anyOf(r, codes[:]...))
		line := reply(want)
		if got := mustParseReply(t, strings.TrimSuffix(line, "\n")); !equal(got, want) || len(line) > MaxLine {
			t.Fatalf("seed %d: %d bytes: %q read as%s", seed, len(line), clip(line), show(got))
		}
	}
}

// Slightly corrupted lines reach more of the parser than random bytes do.
func TestCorruptRequestsMatchReference(t *testing.T) {
	t.Parallel()
	for seed := range rounds(5 * seeds) {
		r := newRand(seed)
		line := strings.TrimSuffix(request(anyRequest(r)), "\n")
		for range r.IntN(4) {
			line = corrupt(r, line)
		}
		if problem := compareWithReference(line); problem != "" {
			t.Fatalf("seed %d: %s", seed, problem)
		}
	}
}

// corrupt replaces, deletes or inserts a few bytes near the start of the line.
func corrupt(r *rand.Rand, line string) string {
	at := r.IntN(min(len(line), 40) + 1)
	piece := anyOf(r, "", " ", "  ", "0", "00", "1", "9", ".", ".5", "#", "\r", "\x00", "try", "who", "/", "/*", "-", "k", maxUint, overUint, "A", "2147483648")
	cut := min(len(line), at+r.IntN(3))
	return line[:at] + piece + line[cut:]
}
