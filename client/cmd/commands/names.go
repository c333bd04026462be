package commands

import (
	"cmp"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/internal/supervisor"
	"github.com/caddylock/caddylock/client/internal/settings"
)

// naming returns the option for the client's name, if it has one. It skips an unusable LOCK_NAME.
func (c *connection) naming(program string) []client.Option {
	name := c.source().Name()
	if !settings.IsName(name) {
		name = defaultName(c.sys.Getenv, program)
	}
	if !settings.IsName(name) {
		return nil
	}
	return []client.Option{client.WithName(name)}
}

// defaultName returns the name of a client that runs program, such as "alice-train". It leaves root out,
// because that names no person.
func defaultName(getenv func(string) string, program string) string {
	if !settings.IsName(program) { // A job should not fail over the name of its file.
		program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}

	person := cmp.Or(getenv("SUDO_USER"), getenv("USER"), getenv("LOGNAME"), getenv("USERNAME"))
	if person == "" {
		person = accountName()
	}
	if person == "root" || !settings.IsName(person) {
		return program
	}
	return person + "-" + program
}

// accountName returns the name of this process's user, or "" if it has none.
func accountName() string {
	account, err := user.Current()
	if err != nil {
		return ""
	}
	return account.Username
}

var (
	// shellName matches sh, bash, zsh and the like.
	shellName = regexp.MustCompile(`^[a-z]{0,2}sh$`)
	// scriptOption matches a shell's option -c, alone or as in -ec.
	scriptOption = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
	// scriptToken matches the next comment, end of a command, or word with its quoted parts. It matches no
	// syntax in which an argument could pass for a command, such as a here-document or a nested substitution.
	scriptToken = regexp.MustCompile(`^(?:[ \t]|\\\n)*(#.*|[;&|\n]|(?:` + quotedPart + `|[^\s;&|'"\\()<{\x60])+)`)
	// plainPath matches a word that the shell does not expand.
	plainPath = regexp.MustCompile(`^[\w[:^ascii:].+/-]+$`)
)

const quotedPart = `\\.|'[^']*'|"(?:\$\([^()]*\)|\\.|[^"\\(\x60])*"|\$\([^()]*\)|\$\{[^{}]*\}`

// programOf returns the file name of a command. For a shell, it is the name of the script's file, or of the
// first program in the script after -c.
func programOf(argv []string) string {
	name := filepath.Base(argv[0])
	if !shellName.MatchString(name) || name == "ssh" {
		return name
	}

	for i := 1; i < len(argv); i++ {
		switch arg := argv[i]; {
		case scriptOption.MatchString(arg) && i+1 < len(argv):
			return cmp.Or(firstProgram(argv[i+1]), name)
		case strings.HasPrefix(arg, "-"):
		case strings.HasSuffix(filepath.Ext(arg), "sh"):
			return filepath.Base(arg)
		default:
			return name
		}
	}
	return name
}

// firstProgram returns the file name of the first program that a script runs, or "". It reads only the first
// word of each command, because the name is public and an argument can be a secret. It passes over the shell's
// own commands, such as set and export, because they are not in PATH.
func firstProgram(script string) string {
	inArguments := false
	for {
		token := scriptToken.FindStringSubmatch(script)
		if token == nil {
			return ""
		}
		script = script[len(token[0]):]

		switch word := token[1]; {
		case strings.Contains(";&|\n", word):
			inArguments = false
		case inArguments, word == "exec", strings.Contains(word, "="):
		case isProgram(word):
			return filepath.Base(word)
		default:
			inArguments = true
		}
	}
}

// isProgram reports whether the first word of a command names a program. A path need not exist, because the
// script may have changed its directory.
func isProgram(word string) bool {
	if word == "cd" || !plainPath.MatchString(word) { // Some systems have a program cd as well.
		return false
	}
	_, err := supervisor.Find(word)
	return err == nil || strings.Contains(word, "/")
}
