package peer

import (
	"bufio"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

const (
	// maxLine bounds a handshake line, including its newline, and so a stranger's buffer.
	maxLine = 512
	// This node speaks these protocol versions. See "Versions" in the package comment.
	lowestVersion  = 1
	highestVersion = 1
	// minRandom and maxRandom bound the hex digits of a nonce or an incarnation.
	minRandom = 16
	maxRandom = 64

	greeting      = "PEER "
	refusalPrefix = greeting + "refused "
	proofPrefix   = "PROOF "
	// unavailablePrefix begins the error that a lock server sends while it accepts no connections.
	unavailablePrefix = "E malformed "
)

// Refusal codes. They are part of the peer protocol, and appear in the log field "reason".
const (
	codeVersion     = "version"
	codeUnknownNode = "unknown-node"
	codeNotMe       = "not-me"
	codeSameAddress = "same-address"
	codeSecret      = "secret"
	codeBusy        = "busy"
	codeLoading     = "loading"
	codeDuplicate   = "duplicate"
	codeTaken       = "address-taken"
)

var (
	errLineTooLong = errors.New("handshake line too long")
	errMalformed   = errors.New("malformed handshake")
	errNotPeer     = errors.New("the server does not speak the peer protocol")
	errUnavailable = errors.New("the peer is starting, stopping or at its connection limit")
)

// hello is the dialler's first line.
type hello struct {
	lowest, highest    int
	self, target       string
	incarnation, nonce string
}

// String returns the line without its newline.
func (h hello) String() string {
	return fmt.Sprintf("PEER %d-%d %s %s %s %s", h.lowest, h.highest, h.self, h.target, h.incarnation, h.nonce)
}

// parseHello parses a hello and ignores extra fields at its end. Without a common version it parses
// only the versions, because the rest of the line may have an unknown form.
func parseHello(line string) (hello, error) {
	var h hello
	fields := strings.Split(line, " ")
	if len(fields) < 2 || fields[0]+" " != greeting {
		return h, errMalformed
	}
	low, high, _ := strings.Cut(fields[1], "-")
	var ok1, ok2 bool
	h.lowest, ok1 = parseVersion(low)
	h.highest, ok2 = parseVersion(high)
	if !ok1 || !ok2 || h.lowest > h.highest {
		return h, errMalformed
	}
	if h.version() == 0 {
		return h, nil
	}
	if len(fields) < 6 || !isAddress(fields[2]) || !isAddress(fields[3]) || !isRandom(fields[4]) || !isRandom(fields[5]) {
		return h, errMalformed
	}
	h.self, h.target, h.incarnation, h.nonce = fields[2], fields[3], fields[4], fields[5]
	return h, nil
}

// version returns the highest version that both sides speak, or 0.
func (h hello) version() int {
	if highest := min(h.highest, highestVersion); highest >= max(h.lowest, lowestVersion) {
		return highest
	}
	return 0
}

// answer is the acceptor's first line, if it does not refuse.
type answer struct {
	version            int
	incarnation, nonce string
}

// String returns the line without its newline.
func (a answer) String() string {
	return fmt.Sprintf("PEER %d %s %s", a.version, a.incarnation, a.nonce)
}

// parseAnswer parses an answer and ignores extra fields at its end. The error may be a refusal.
func parseAnswer(line string) (answer, error) {
	if strings.HasPrefix(line, unavailablePrefix) {
		return answer{}, errUnavailable
	}
	if !strings.HasPrefix(line, greeting) {
		return answer{}, errNotPeer
	}
	if err := parseRefusal(line); err != nil {
		return answer{}, err
	}
	fields := strings.Split(line, " ")
	if len(fields) < 4 || !isRandom(fields[2]) || !isRandom(fields[3]) {
		return answer{}, errMalformed
	}
	version, ok := parseVersion(fields[1])
	if !ok {
		return answer{}, errMalformed
	}
	return answer{version: version, incarnation: fields[2], nonce: fields[3]}, nil
}

// refusal is the code with which an acceptor ends a handshake.
type refusal string

func (r refusal) Error() string { return "handshake refused: " + string(r) }

// line returns the refusal as it is sent, without the newline.
func (r refusal) line() string { return refusalPrefix + string(r) }

// parseRefusal returns the refusal in line, or nil if line is not a refusal.
func parseRefusal(line string) error {
	code, ok := strings.CutPrefix(line, refusalPrefix)
	if !ok {
		return nil
	}
	if len(code) == 0 || len(code) > 32 || strings.Trim(code, "abcdefghijklmnopqrstuvwxyz-") != "" {
		return errMalformed
	}
	return refusal(code)
}

// proof returns the line with which side, "dial" or "accept", shows that it knows secret. The lines
// contain no newline, so two different handshakes never give the same HMAC input.
func proof(secret []byte, side, helloLine, answerLine string) string {
	mac := hmac.New(sha256.New, secret)
	_, _ = mac.Write([]byte(side + "\n" + helloLine + "\n" + answerLine + "\n"))
	return proofPrefix + hex.EncodeToString(mac.Sum(nil))
}

// sameProof compares two proofs in constant time.
func sameProof(a, b string) bool { return hmac.Equal([]byte(a), []byte(b)) }

// newRandom returns a new nonce or incarnation.
func newRandom() string {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never returns an error
	return hex.EncodeToString(random[:])
}

// readLine returns the next line without its newline. The buffer of in must have maxLine bytes.
func readLine(in *bufio.Reader) (string, error) {
	line, err := in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", errLineTooLong
	}
	if err != nil {
		return "", err
	}
	return string(line[:len(line)-1]), nil
}

func parseVersion(text string) (int, bool) {
	version, err := strconv.ParseUint(text, 10, 16)
	return int(version), err == nil && version > 0 && text[0] != '0'
}

// isAddress reports whether text is printable ASCII without spaces, and so is safe to log.
func isAddress(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func isRandom(text string) bool {
	return len(text) >= minRandom && len(text) <= maxRandom && strings.Trim(text, "0123456789abcdef") == ""
}
