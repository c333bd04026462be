package wire

import "bytes"

// Recognize reports whether the first bytes of a connection begin a request, or a link between
// nodes (PEER). While certain is false, it needs more bytes. Three are usually enough, and 24
// always are. A match does not mean that the whole line is valid.
//
// This lets locks share a port with other protocols. The first byte of TLS is not an op. HTTP
// methods and other protocols' keywords have a second letter where a request has a space, a #, a + or
// the end of the line.
func Recognize(prefix []byte) (match, certain bool) {
	v := recognize(prefix)
	return v == yes, v != unsure
}

type verdict byte

const (
	unsure verdict = iota
	no
	yes
)

func recognize(prefix []byte) verdict {
	switch {
	case len(prefix) == 0:
		return unsure
	case !isOp(prefix[0]) && Op(prefix[0]) != OpList:
		return no
	case len(prefix) == 1:
		return unsure
	case prefix[1] == '#':
		return recognizeTag(Op(prefix[0]), prefix[2:])
	case prefix[1] == PeerPrefix[1]:
		return recognizeWord(prefix, PeerPrefix)
	default:
		return recognizeRest(Op(prefix[0]), prefix[1:])
	}
}

// recognizeTag checks the bytes after the #.
func recognizeTag(op Op, rest []byte) verdict {
	digits := 0
	for digits < len(rest) && isDigit(rest[digits]) {
		digits++
	}
	switch {
	case digits > maxDigits, digits > 0 && rest[0] == '0':
		return no
	case digits == len(rest):
		return unsure
	case digits == 0:
		return no
	default:
		return recognizeRest(op, rest[digits:])
	}
}

// recognizeRest checks the bytes after the op and its tag. rest must not be empty.
func recognizeRest(op Op, rest []byte) verdict {
	switch {
	case rest[0] == factMark:
		return yes
	case op == OpPing:
		return recognizeEnd(rest)
	case rest[0] != ' ':
		return no
	case op == OpQuery: // anything can be a key
		return yes
	case len(rest) == 1:
		return unsure
	case isDigit(rest[1]), op == OpHello && isClientByte(rest[1]), op == OpList && rest[1] == '*':
		return yes
	default:
		return no
	}
}

func recognizeEnd(rest []byte) verdict {
	if rest[0] == '\n' {
		return yes
	}
	return recognizeWord(rest, "\r\n")
}

// recognizeWord checks that seen is, or can still become, the given word.
func recognizeWord(seen []byte, word string) verdict {
	switch {
	case bytes.HasPrefix(seen, []byte(word)):
		return yes
	case len(seen) < len(word) && string(seen) == word[:len(seen)]:
		return unsure
	default:
		return no
	}
}
