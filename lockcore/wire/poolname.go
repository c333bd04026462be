package wire

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxSpelledOut is the longest list of members that the name of a pool contains, in bytes.
	maxSpelledOut = 160
	// maxNamePrefix leaves room for that list in a key.
	maxNamePrefix = MaxKey - maxSpelledOut - len("{}")
)

// PoolName returns the name of a pool that [CheckPool] accepts, such as "gpu/{0..3}", "db/{blue,green}" or
// "phone/{40 keys #4f0c…}". It is a valid key, and depends only on the set of members. Different sets
// have different names.
//
// The callers of a pool wait in the queue of that key. Nodes replicate it, so the result must not change
// between releases.
func PoolName(members []Member) string {
	keys := sortedKeys(members)
	common := commonPrefix(keys)
	stem := bytes.TrimRight(common, "0123456789")
	if isRange(keys, len(stem)) {
		return fmt.Sprintf("%s{%s..%s}", stem, keys[0][len(stem):], keys[len(keys)-1][len(stem):])
	}

	prefix := common[:bytes.LastIndexAny(common, "/:-_")+1]
	rests := make([][]byte, len(keys))
	for i, key := range keys {
		rests[i] = key[len(prefix):]
	}

	list := bytes.Join(rests, []byte(","))
	if len(list) <= maxSpelledOut && !slices.ContainsFunc(rests, isAmbiguous) {
		return fmt.Sprintf("%s{%s}", prefix, list)
	}
	sum := sha256.Sum256(bytes.Join(keys, []byte("\n")))
	return fmt.Sprintf("%s{%d keys #%x}", prefix, len(keys), sum[:10])
}

// MembersNamedBy returns the members that a result of [PoolName] reveals. It returns nil for a name with a
// digest, and for any other key.
func MembersNamedBy(name []byte) (members []Member) {
	if !bytes.HasSuffix(name, []byte("}")) {
		return nil
	}
	open := bytes.LastIndexByte(name, '{')
	if open < 0 {
		return nil
	}

	for _, rest := range expandList(string(name[open+1 : len(name)-1])) {
		members = append(members, Member{Key: append(bytes.Clone(name[:open]), rest...)})
	}
	if members == nil || PoolName(members) != string(name) {
		return nil
	}
	return members
}

// expandList returns the elements of a list, or the numbers of a range.
func expandList(list string) (rests []string) {
	from, to, ranged := strings.Cut(list, "..")
	if !ranged {
		return strings.Split(list, ",")
	}

	first, _ := strconv.ParseUint(from, 10, 64) // The caller verifies the result.
	last, _ := strconv.ParseUint(to, 10, 64)
	for n := first; n <= last && len(rests) < MaxMembers; n++ {
		rests = append(rests, strconv.FormatUint(n, 10))
	}
	return rests
}

// sortedKeys sorts shorter keys first, so that numbers are in their natural order.
func sortedKeys(members []Member) [][]byte {
	keys := make([][]byte, len(members))
	for i := range members {
		keys[i] = members[i].Key
	}
	slices.SortFunc(keys, func(a, b []byte) int { return cmp.Or(len(a)-len(b), bytes.Compare(a, b)) })
	return keys
}

func commonPrefix(keys [][]byte) []byte {
	prefix := keys[0][:min(len(keys[0]), maxNamePrefix)]
	for _, key := range keys[1:] {
		for !bytes.HasPrefix(key, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix
}

// isRange reports whether several sorted keys end in consecutive numbers, which begin at the given offset.
func isRange(keys [][]byte, offset int) bool {
	first, err := strconv.ParseUint(string(keys[0][offset:]), 10, 32)
	if err != nil || len(keys) == 1 {
		return false
	}
	for i, key := range keys {
		if string(key[offset:]) != strconv.FormatUint(first+uint64(i), 10) {
			return false
		}
	}
	return true
}

// isAmbiguous reports whether a part of a key could be mistaken for the punctuation of a name.
func isAmbiguous(part []byte) bool {
	return bytes.ContainsAny(part, "{},#") || bytes.Contains(part, []byte(".."))
}
