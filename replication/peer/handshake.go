package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// rejection is a handshake that failed although the other side speaks the peer
// protocol.
type rejection struct{ sentence string }

// Error is a sentence for the operator.
func (r *rejection) Error() string { return r.sentence }

// failure is what it tells about the peer.
func (r *rejection) failure() Failure {
	if r.sentence == dialSentences[codeUnknownNode] {
		return Unlisted
	}
	return Rejected
}

// Why a link is not wanted beside the one that there is.
var (
	errDuplicate = errors.New("there is a link to this peer already")
	// errTaken: another process has the peer's address, and is linked under it.
	errTaken = errors.New("another node with this peer's address is linked")
)

// handshake is one side of the making of a link.
type handshake struct {
	conn net.Conn
	in   *bufio.Reader
	set  *settings
	mine string // this node's incarnation
}

func (hs *handshake) send(line string) error {
	if len(line) >= maxLine {
		return &rejection{"the addresses of this node and of its peer are too long for a handshake"}
	}
	_, err := hs.conn.Write([]byte(line + "\n"))
	return err
}

// dial is the dialler's side. It returns the peer's incarnation once the peer has
// proved that it knows the secret. An error of beginProof ends the handshake before this
// side's proof.
func (hs *handshake) dial(addr string, beginProof func() error) (incarnation string, err error) {
	asked := hello{
		lowest: lowestVersion, highest: highestVersion,
		self: hs.set.self, target: addr, incarnation: hs.mine, nonce: newRandom(),
	}.String()
	if err := hs.send(asked); err != nil {
		return "", fmt.Errorf("greeting the peer: %w", err)
	}
	line, err := readLine(hs.in)
	if err != nil {
		return "", fmt.Errorf("waiting for the peer's greeting: %w", notPeer(err))
	}
	told, err := parseAnswer(line)
	if err != nil {
		return "", dialError(err)
	}
	if err := hs.acceptable(told); err != nil {
		return "", err
	}
	if err := beginProof(); err != nil {
		return "", err
	}
	return told.incarnation, hs.prove(asked, line)
}

// acceptable looks at what a stranger at a peer's address answered.
func (hs *handshake) acceptable(told answer) error {
	switch {
	case told.version < lowestVersion || told.version > highestVersion:
		return &rejection{dialSentences[codeVersion]}
	case told.incarnation == hs.mine:
		return &rejection{sentenceOneself}
	case len(hs.set.secrets) == 0:
		return &rejection{"this node knows no secret to prove to its peers"}
	}
	return nil
}

// prove gives this side's proof, and demands the other's.
func (hs *handshake) prove(asked, told string) error {
	secret := hs.set.secrets[0]
	if err := hs.send(proof(secret, "dial", asked, told)); err != nil {
		return fmt.Errorf("proving the secret: %w", err)
	}
	line, err := readLine(hs.in)
	if errors.Is(err, errLineTooLong) {
		err = dialError(err)
	}
	if err != nil {
		return fmt.Errorf("waiting for the peer's proof: %w", err)
	}
	if err := parseRefusal(line); err != nil {
		return dialError(err)
	}
	if !sameProof(line, proof(secret, "accept", asked, told)) {
		return &rejection{sentenceImpostor}
	}
	return nil
}

// notPeer makes too long a first line the sign of another protocol that it is.
func notPeer(err error) error {
	if errors.Is(err, errLineTooLong) {
		return errNotPeer
	}
	return err
}

// dialError turns what an acceptor wrote into what the dialler makes of it.
func dialError(err error) error {
	var code refusal
	switch {
	case errors.Is(err, errNotPeer), errors.Is(err, errTurnedAway):
		return err
	case !errors.As(err, &code):
		return &rejection{"peer breaks the rules of the handshake"}
	case code == codeDuplicate:
		return errDuplicate
	}
	if sentence, ok := dialSentences[string(code)]; ok {
		return &rejection{sentence}
	}
	return &rejection{sentenceRefuses + string(code)}
}

// caller is what an acceptor knows of a dialler.
type caller struct {
	hello
	known bool   // the address it claims is one of the peers', proved or not
	asked string // its first line
	told  string // and the answer to it
}

// greet is the acceptor's first half: it reads who calls and answers.
func (hs *handshake) greet() (c caller, err error) {
	if c.asked, err = readLine(hs.in); err != nil {
		return c, err
	}
	if c.hello, err = parseHello(c.asked); err != nil {
		return c, err
	}
	c.known = hs.set.peers[c.self]
	if code := hs.judge(c.hello); code != "" {
		return c, hs.refuse(code)
	}
	c.told = answer{version: c.version(), incarnation: hs.mine, nonce: newRandom()}.String()
	return c, hs.send(c.told)
}

// judge says why a dialler is refused before it has proved anything.
func (hs *handshake) judge(h hello) refusal {
	switch {
	case h.version() == 0:
		return codeVersion
	case h.self == hs.set.self || h.incarnation == hs.mine:
		return codeSameAddress
	case h.target != hs.set.self:
		return codeNotMe
	case !hs.set.peers[h.self]:
		return codeUnknownNode
	}
	return ""
}

// verify is the acceptor's second half: it demands the dialler's proof and returns
// its own. All secrets are tried, whichever fits, so that the time tells nothing.
func (hs *handshake) verify(c caller) (own string, err error) {
	line, err := readLine(hs.in)
	if err != nil {
		return "", err
	}
	for _, secret := range slices.Backward(hs.set.secrets) {
		mine := proof(secret, "accept", c.asked, c.told)
		if sameProof(line, proof(secret, "dial", c.asked, c.told)) {
			own = mine
		}
	}
	if own == "" {
		return "", hs.refuse(codeSecret)
	}
	return own, nil
}

// refuse tells the dialler why not, as well as that is possible.
func (hs *handshake) refuse(code refusal) error {
	_ = hs.send(code.line())
	return code
}

// past is a deadline that ends every read and write.
var past = time.Unix(1, 0)

// interrupt makes reads and writes of conn fail once ctx has ended. The function
// that it returns takes this back, and says whether it had not happened yet; after
// it nothing here uses conn.
func interrupt(ctx context.Context, conn net.Conn) (release func() bool) {
	_ = conn.SetDeadline(time.Time{})
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetDeadline(past)
		close(done)
	})
	return func() bool {
		if stop() {
			return true
		}
		<-done
		return false
	}
}
