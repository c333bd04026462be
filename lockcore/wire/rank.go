package wire

import "strconv"

const wantRank Malformed = "expected +rank=<token>"

// parseNumber parses the whole value of a fact as an integer.
func parseNumber(value []byte) (n uint64, ok bool) {
	s := scanner{rest: value}
	return s.number()
}

// appendRank appends the fact "rank". Its value is a token in a request, and that token's rank in the reply.
func appendRank(dst []byte, value uint64) []byte {
	return strconv.AppendUint(append(dst, "+"+AbilityRank+"="...), value, 10)
}
