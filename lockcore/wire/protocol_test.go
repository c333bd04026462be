package wire

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func protocolPage(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/reference/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// dialogues returns the page's code blocks that contain requests or replies.
func dialogues(t *testing.T) (found [][]string) {
	t.Helper()
	parts := strings.Split(protocolPage(t), "\n```")
	if len(parts)%2 == 0 {
		t.Fatal("docs/reference/protocol.md has a block without an end")
	}
	for i := 1; i < len(parts); i += 2 {
		lines := strings.Split(parts[i], "\n")[1:]
		if slices.ContainsFunc(lines, isMessage) {
			found = append(found, lines)
		}
	}
	if len(found) == 0 {
		t.Fatal("docs/reference/protocol.md has no dialogue")
	}
	return found
}

func isMessage(line string) bool {
	return strings.HasPrefix(line, "> ") || strings.HasPrefix(line, "< ")
}

// dialogueChecker tracks the unanswered requests of a dialogue.
type dialogueChecker struct{ open []string }

// requestID returns the fields that match a reply to its request.
func requestID(op Op, tag, target uint64, key []byte) string {
	if !op.hasKey() || op == OpCan {
		key = nil
	}
	return fmt.Sprintf("%c#%d %d %q", op, tag, target, key)
}

func (c *dialogueChecker) line(line string) error {
	text, ok := strings.CutPrefix(line, "> ")
	if ok {
		return c.request(text)
	}
	if text, ok = strings.CutPrefix(line, "< "); ok {
		return c.reply(text)
	}
	return fmt.Errorf("it begins with neither > nor <")
}

// request records an open request. For an invalid one it records the exact reply to expect.
func (c *dialogueChecker) request(line string) error {
	var r Request
	switch err := ParseRequest([]byte(line), &r).(type) {
	case nil:
		if r.Op != OpList {
			c.open = append(c.open, requestID(r.Op, r.Tag, r.Target, r.Key))
		}
		if sent := request(r); sent != line+"\n" {
			return fmt.Errorf("it would be written %q", sent)
		}
	case Code:
		c.open = append(c.open, reply(refusal(&r, err)))
	case Malformed:
		c.open = append(c.open, reply(Reply{Kind: KindError, Text: []byte(err)}))
	default:
		return err
	}
	return nil
}

func (c *dialogueChecker) reply(line string) error {
	var r Reply
	if err := ParseReply([]byte(line), &r); err != nil {
		return err
	}
	if sent := reply(r); sent != line+"\n" {
		return fmt.Errorf("it would be written %q", sent)
	}
	op := r.Op
	if r.Kind == KindMoved && op == 0 {
		// After this notice, another node answers the resendable acquires.
		c.open = slices.DeleteFunc(c.open, func(open string) bool {
			return strings.HasPrefix(open, "A#") && !strings.HasPrefix(open, "A#0 ")
		})
		return nil
	}
	switch r.Kind {
	case KindMoved, KindError:
	case KindOffered, KindMembers:
		op = OpAcquire
		r.Key = []byte(PoolKey)
	case KindTimeout:
		op = OpAcquire
	default:
		op = Op(r.Kind)
	}
	i := slices.IndexFunc(c.open, func(open string) bool {
		if r.Kind == KindWhy { // It does not repeat the key.
			return strings.HasPrefix(open, fmt.Sprintf("Q#%d ", r.Tag))
		}
		return open == line+"\n" || open == requestID(op, r.Tag, r.Target, r.Key)
	})
	if i < 0 {
		return fmt.Errorf("it answers none of the open requests %q", c.open)
	}
	c.open = slices.Delete(c.open, i, i+1)
	return nil
}

func TestDocumentedDialoguesAreValid(t *testing.T) {
	t.Parallel()
	for _, dialogue := range dialogues(t) {
		var c dialogueChecker
		for _, line := range dialogue {
			if err := c.line(line); err != nil {
				t.Errorf("%s\n\t%v", line, err)
			}
		}
		if len(c.open) > 0 {
			t.Errorf("%s\n\tnever answered: %q", dialogue[0], c.open)
		}
	}
}

// Clients were written from this dialogue, so it must stay valid even if the page changes.
func TestOriginalDialogueIsValid(t *testing.T) {
	t.Parallel()
	var c dialogueChecker
	for _, line := range []string{
		"> H 7Qe2mVtKx0Yp4LrWc9sNda 1",
		"< H lock/1 active - 1796097600",
		"> A#1 30 0 orders/42",
		"> A#2 30 0.5 orders/42",
		"< A#1 1928545113132236801 orders/42",
		"< T#2 orders/42",
		"> R#3 1928545113132236801 orders/42",
		"< R#3 1928545113132236801 orders/42",
	} {
		if err := c.line(line); err != nil {
			t.Errorf("%s\n\t%v", line, err)
		}
	}
	if len(c.open) > 0 {
		t.Errorf("never answered: %q", c.open)
	}
}

func TestDocsCoverEveryMessageAndCode(t *testing.T) {
	t.Parallel()
	text := protocolPage(t)
	for _, form := range []string{
		"`H <client-id> <n>`", "`H <client-id> <n> <access-token>`", "`M - <generation>`", "`X <n>`", "`A <lease> <wait> <key>`", "`R <token> <key>`", "`K <token> <lease> <key>`",
		"`C <tag> <key>`", "`Q <key>`", "`P`", "`T <key>`", "`A <token> <key>`", "`Q <token> <lease-left> <waiters> <key>`",
		"`A <lease>/<limit> <wait> <key>`", "`K 0 who <key>`", "`W <token> <holders> <age> <name> <key>`",
		"`E malformed <text>`", "`E <op> <code> <key>`", "`M <addr> <op> <key>`", "`M <addr> <generation>`",
		"`E C <code> <tag> <key>`", "`M <addr> C <tag> <key>`", "`H " + version + " <role> <active> <generation>`", "`" + PeerPrefix + "`",
	} {
		if !strings.Contains(text, form) {
			t.Errorf("docs/reference/protocol.md does not show %s", form)
		}
	}
	for _, code := range codes {
		if !strings.Contains(text, "`"+string(code)+"`") {
			t.Errorf("docs/reference/protocol.md does not explain %s", code)
		}
	}
}

func TestCheckerRejectsWrongDialogues(t *testing.T) {
	t.Parallel()
	for _, dialogue := range [][]string{
		{"> P", "< P", "< P"}, {"P"}, {""}, {"> A 30 0 k", "< A 1 other"}, {"> A#1 30 0 k", "< A#2 1 k"},
		{"> A 30 0 k", "< R 1 k"}, {"> A 0 0 k", "< A 1 k"}, {"> please", "< E malformed what"}, {"< hello"}, {"> A 030 0 k"},
		{"> R 1 k", "< E R taken other"}, {"> C 7 k", "< C 8 k"}, {"> Q k", "< Q 1 1.0 0 k"},
	} {
		var c dialogueChecker
		wrong := false
		for _, line := range dialogue {
			wrong = c.line(line) != nil || wrong
		}
		if !wrong {
			t.Errorf("%q: got no error, want one", dialogue)
		}
	}
}
