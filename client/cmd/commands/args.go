package commands

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// maxTokenLine exceeds the length of any token.
const maxTokenLine = 128

// keyAndToken reads the arguments KEY TOKEN. A token - is read from standard input.
func keyAndToken(sys *cli.System, args []string) (key string, token uint64, err error) {
	if len(args) == 1 {
		return "", 0, cli.UsageErrorf("expected a key and a token, not 1 argument; 'caddylock show KEY' prints the token")
	}
	if len(args) != 2 {
		return "", 0, cli.UsageErrorf("expected a key and a token, not %s", cli.Count(len(args), "argument", "arguments"))
	}
	if key, err = cli.ParseKey(args[0]); err != nil {
		return "", 0, err
	}
	word := args[1]
	if word == "-" {
		if word, err = readToken(sys); err != nil {
			return "", 0, err
		}
	}
	token, err = cli.ParseToken(word)
	return key, token, err
}

func readToken(sys *cli.System) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(sys.Stdin, maxTokenLine)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("reading the token from standard input: %w", err)
	}
	return input.Value("LOCK_TOKEN", line), nil
}
