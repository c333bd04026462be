package store

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// sampleGrants has the keys "job" and "never".
func sampleGrants() shards.GrantList {
	return shards.GrantList{
		"XoyZAiB6+utx": {Runs: jobstate.Runs{Grant: jobstate.Grant{Token: 1 << 62, Time: 946684860_123}, Since: 946684800_000}},
		"ZJfks9e+0Wl5": {Runs: jobstate.Runs{Since: 946684800_000}},
	}
}

// A release that changes the format must add a file here and keep reading the earlier ones.
func TestLastGrantsOfEarlierReleasesStayReadable(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("testdata/last-grants-1")
	if err != nil {
		t.Fatal(err)
	}
	if got, ok := decodeGrants(file); !ok || !maps.Equal(got, sampleGrants()) {
		t.Errorf("got %+v, want %+v", got, sampleGrants())
	}
	if got := encodeGrants(sampleGrants()); !bytes.Equal(got, file) {
		t.Errorf("the sample is now written as %q", got)
	}
}

func TestDamagedOrLaterLastGrantsAreRejected(t *testing.T) {
	t.Parallel()
	file := encodeGrants(sampleGrants())
	later := bytes.Replace(file[:len(file)-sha256.Size], []byte(" 1\n"), []byte(" 2\n"), 1)
	sum := sha256.Sum256(later)
	bad := [][]byte{append(later, sum[:]...)}
	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1
		bad = append(bad, file[:i], flipped)
	}
	for _, file := range bad {
		if got, ok := decodeGrants(file); ok {
			t.Errorf("%q was read as %+v", file, got)
		}
	}
}
