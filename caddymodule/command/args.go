package command

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// maxTokenLine exceeds the length of any token.
const maxTokenLine = 128

// parseKey accepts a key either literally or in the form that [quoteKey] prints. It rejects keys
// that the protocol cannot carry.
func parseKey(arg string) (string, error) {
	key := unquoteKey(arg)
	switch {
	case key == "":
		return "", usageErrorf("the key is empty")
	case len(key) > wire.MaxKey:
		return "", usageErrorf("the key is %d bytes long; the limit is %d", len(key), wire.MaxKey)
	case strings.ContainsAny(key, "\x00\r\n"):
		return "", usageErrorf("the key %q contains a NUL, CR or LF", key)
	}
	return key, nil
}

// unquoteKey reverses [quoteKey] for a key or a prefix.
func unquoteKey(arg string) string {
	if key, err := strconv.Unquote(arg); err == nil && quoteKey(key) == arg {
		return key
	}
	return arg
}

// keyAndToken reads the arguments KEY TOKEN. A token - is read from standard input.
func (s *system) keyAndToken(args []string) (key string, token uint64, err error) {
	if len(args) != 2 {
		return "", 0, usageErrorf("expected a key and a token, not %s", count(len(args), "argument", "arguments"))
	}
	if key, err = parseKey(args[0]); err != nil {
		return "", 0, err
	}
	word := args[1]
	if word == "-" {
		if word, err = s.readToken(); err != nil {
			return "", 0, err
		}
	}
	token, err = parseToken(word)
	return key, token, err
}

func (s *system) readToken() (string, error) {
	line, err := bufio.NewReader(io.LimitReader(s.stdin, maxTokenLine)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("reading the token from standard input: %w", err)
	}
	return strings.TrimSpace(line), nil
}

func parseToken(word string) (uint64, error) {
	token, err := strconv.ParseUint(word, 10, 64)
	if err != nil || token == 0 || word[0] == '+' {
		return 0, usageErrorf("invalid token %q: expected the number that acquire printed", word)
	}
	return token, nil
}

// warnOfOddKey warns if key contains a typical copy-and-paste artefact. The key is valid, but it
// differs from the same name typed by hand, so both could be held at once.
func (s *system) warnOfOddKey(command, key string) {
	if stray := input.Stray(key, ""); stray != "" {
		s.printStderr(command, fmt.Sprintf("warning: the key %q contains %s, which makes it a different key", key, stray))
	}
}

func oneKey(args []string) (string, error) {
	if len(args) != 1 {
		return "", usageErrorf("expected a key, not %s", count(len(args), "argument", "arguments"))
	}
	return parseKey(args[0])
}

// optionalPrefix reads the argument [PREFIX].
func optionalPrefix(args []string) (string, error) {
	switch len(args) {
	case 0:
		return "", nil
	case 1:
		return unquoteKey(args[0]), nil
	}
	return "", usageErrorf("expected one prefix at most, not %d arguments", len(args))
}
