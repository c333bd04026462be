package peer

import "testing"

// All releases use these lines. A later release may only append fields.
func TestHandshakeWireFormat(t *testing.T) {
	t.Parallel()
	helloLine := hello{lowest: 1, highest: 1, self: "a:1", target: "b:2", incarnation: "0123456789abcdef", nonce: "fedcba9876543210"}.String()
	answerLine := answer{version: 1, incarnation: "0011223344556677", nonce: "7766554433221100"}.String()
	for got, want := range map[string]string{
		helloLine:                  "PEER 1-1 a:1 b:2 0123456789abcdef fedcba9876543210",
		answerLine:                 "PEER 1 0011223344556677 7766554433221100",
		refusal(codeSecret).line(): "PEER refused secret",
		proof([]byte("s"), "dial", helloLine, answerLine):   "PROOF 5b7dda6d7a502b178718b07f85a83b7a9fda0ad2a3961865bb77bae85835a618",
		proof([]byte("s"), "accept", helloLine, answerLine): "PROOF 874b7c4570b0c1bfe6c93a604c60890b78e75bc33eac4ac0a07e854ba3fb3fbb",
		string(AppendFrame(nil, []byte("payload"))):         "\x00\x00\x00\x07payload",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
