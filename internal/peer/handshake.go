package peer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/caddylock/caddylock/internal/neterr"
)

// Reasons why a new link cannot replace the registered one.
var (
	errDuplicate    = errors.New("already linked to this peer")
	errAddressTaken = errors.New("another node has this peer's address")
)

// handshake is one side of the exchange that authenticates a connection.
type handshake struct {
	conn        net.Conn
	in          *bufio.Reader
	cfg         *Config
	incarnation string // this node's
	relay       bool   // this node dials a relay
}

// newHandshake prepares a handshake. first holds any bytes already read from conn.
func newHandshake(conn net.Conn, first []byte, cfg *Config, incarnation string) *handshake {
	in := bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), conn), maxLine)
	return &handshake{conn: conn, in: in, cfg: cfg, incarnation: incarnation}
}

func (hs *handshake) send(line string) error {
	if len(line) >= maxLine {
		return addressesTooLong
	}
	_, err := hs.conn.Write([]byte(line + "\n"))
	return err
}

// dial runs the dialler's side and returns the authenticated peer's incarnation. It calls
// beginProof before it sends its own proof, and stops if that fails.
func (hs *handshake) dial(addr string, beginProof func() error) (incarnation string, err error) {
	c, err := hs.call(addr)
	switch {
	case err != nil:
		return "", err
	case len(hs.cfg.Secrets) == 0:
		return "", noSecret
	}
	if err := beginProof(); err != nil {
		return "", err
	}
	return c.incarnation, hs.exchangeProofs(c.helloLine, c.answerLine)
}

// callee is the dialler's record of an acceptor.
type callee struct {
	answer
	helloLine, answerLine string
}

// call is the dialler's first step. It sends the hello and reads the answer, which proves nothing yet.
func (hs *handshake) call(addr string) (c callee, err error) {
	c.helloLine = markRelay(hello{
		lowest: lowestVersion, highest: highestVersion,
		self: hs.cfg.Self, target: addr, incarnation: hs.incarnation, nonce: newRandom(),
	}.String(), hs.relay)
	// After a reset, the read can still find the TLS alert with which the peer closed the connection.
	err = hs.send(c.helloLine)
	if err != nil && !neterr.IsReset(err) && !errors.Is(err, syscall.EPIPE) {
		return c, fmt.Errorf("greeting the peer: %w", err)
	}
	c.answerLine, err = readLine(hs.in)
	if errors.Is(err, errLineTooLong) {
		err = errNotPeer
	}
	if err != nil {
		return c, fmt.Errorf("waiting for the peer's greeting: %w", err)
	}
	c.answer, err = parseAnswer(c.answerLine)
	switch {
	case err != nil:
		return c, dialError(err)
	case c.version < lowestVersion || c.version > highestVersion:
		return c, rejectedByPeer(codeVersion)
	case c.incarnation == hs.incarnation:
		return c, peerIsSelf
	}
	return c, nil
}

// exchangeProofs sends the dialler's proof and verifies the acceptor's.
func (hs *handshake) exchangeProofs(helloLine, answerLine string) error {
	secret := []byte(hs.cfg.Secrets[0])
	if err := hs.send(proof(secret, "dial", helloLine, answerLine)); err != nil {
		return fmt.Errorf("sending the proof: %w", err)
	}
	line, err := readLine(hs.in)
	if errors.Is(err, errLineTooLong) {
		err = malformedAnswer
	}
	if err != nil {
		return fmt.Errorf("waiting for the peer's proof: %w", err)
	}
	if err := parseRefusal(line); err != nil {
		return dialError(err)
	}
	if !sameProof(line, proof(secret, "accept", helloLine, answerLine)) {
		return badProof
	}
	return nil
}

// dialError translates an error from parsing the acceptor's line into the dialler's error.
func dialError(err error) error {
	var code refusal
	switch {
	case errors.Is(err, errNotPeer), errors.Is(err, errUnavailable):
		return err
	case !errors.As(err, &code):
		return malformedAnswer
	case code == codeDuplicate:
		return errDuplicate
	}
	return rejectedByPeer(code)
}

// caller is the acceptor's record of a dialler.
type caller struct {
	hello
	listed                bool // the address that it claims is in the peers list
	relay                 bool // it asks for a relay, and gets one
	helloLine, answerLine string
}

// greet is the acceptor's first step. It reads the hello and answers it.
func (hs *handshake) greet() (c caller, err error) {
	if c.helloLine, err = readLine(hs.in); err != nil {
		return c, err
	}
	if c.hello, err = parseHello(c.helloLine); err != nil {
		return c, err
	}
	c.listed = slices.Contains(hs.cfg.Peers, c.self)
	if code := hs.checkHello(c.hello); code != "" {
		return c, hs.refuse(code)
	}
	c.relay = isRelay(c.helloLine)
	c.answerLine = markRelay(answer{version: c.version(), incarnation: hs.incarnation, nonce: newRandom()}.String(), c.relay)
	return c, hs.send(c.answerLine)
}

// checkHello returns the reason to reject a dialler before its proof, or "".
func (hs *handshake) checkHello(h hello) refusal {
	switch {
	case h.version() == 0:
		return codeVersion
	case h.self == hs.cfg.Self || h.incarnation == hs.incarnation:
		return codeSameAddress
	case h.target != hs.cfg.Self:
		return codeNotMe
	case !slices.Contains(hs.cfg.Peers, h.self):
		return codeUnknownNode
	}
	return ""
}

// verify is the acceptor's second step. It checks the dialler's proof and returns its own. It
// always tries every secret, so that the timing does not reveal which one matched.
func (hs *handshake) verify(c caller) (own string, err error) {
	line, err := readLine(hs.in)
	if err != nil {
		return "", err
	}
	for _, secret := range slices.Backward(hs.cfg.Secrets) {
		mine := proof([]byte(secret), "accept", c.helloLine, c.answerLine)
		if sameProof(line, proof([]byte(secret), "dial", c.helloLine, c.answerLine)) {
			own = mine
		}
	}
	if own == "" {
		return "", hs.refuse(codeSecret)
	}
	return own, nil
}

// refuse tries to send the refusal, and returns it as an error.
func (hs *handshake) refuse(code refusal) error {
	_ = hs.send(code.line())
	return code
}
