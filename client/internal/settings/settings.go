// Package settings reads a client's settings from environment variables and flags. The command
// line and client.NewFromEnv both use it, so they accept the same input.
package settings

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const (
	// DefaultAddr applies if no address is set.
	DefaultAddr = "127.0.0.1:" + input.DefaultPort
	// AccessTokenVariable holds the access token.
	AccessTokenVariable = "LOCK_ACCESS_TOKEN"
	// AccessTokenFileVariable names a file with the access token.
	AccessTokenFileVariable = "LOCK_ACCESS_TOKEN_FILE"
	// WithheldVariable is set if the enclosing "run" has an access token that its command did not get.
	WithheldVariable = "LOCK_WITHHELD"
)

// Source supplies the settings. A flag overrides its variable.
type Source struct {
	// Getenv is like os.Getenv.
	Getenv func(name string) string
	// Flags holds the values of the flags that the user set, by name. It is nil in a program
	// without flags, whose errors then name the variables.
	Flags map[string]string
	// Warn reports a secret that other users can read, or a file with several tokens.
	Warn func(message string)
	// Command is the command line's name in errors, such as "caddylock".
	Command string
}

// setting is a flag and its variable.
type setting struct{ flag, variable string }

func (s Source) value(of setting) string {
	if value, set := s.Flags[of.flag]; set {
		return value
	}
	return input.Value(of.variable, s.Getenv(of.variable))
}

// label returns the name of a setting for an error.
func (s Source) label(of setting) string {
	if s.Flags == nil {
		return of.variable
	}
	return "--" + of.flag
}

// CheckNoSecrets fails if a setting, or one of the further variables, has swallowed a secret. Call it first,
// because errors quote paths, and other clients see the name.
func (s Source) CheckNoSecrets(variables ...string) error {
	all := []setting{clientName, {accessTokenFileFlag, AccessTokenFileVariable}, useTLS, caFile, certFile, keyFile, serverName}
	for _, variable := range variables {
		all = append(all, setting{variable: variable})
	}

	for _, of := range all {
		label := of.variable
		if _, set := s.Flags[of.flag]; set {
			label = "--" + of.flag
		}
		if err := input.CheckNoSecret(s.value(of)); err != nil {
			return fmt.Errorf("%s %w", label, err)
		}
	}
	return nil
}

var clientName = setting{"name", "LOCK_NAME"}

// Name returns the client's name, or "".
func (s Source) Name() string { return s.value(clientName) }

// Servers returns the addresses in lists, or else in LOCK_ADDR, and the result of [Source.TLS].
func (s Source) Servers(lists []string) ([]string, *tls.Config, error) {
	if err := s.CheckNoSecrets(); err != nil {
		return nil, nil, err
	}
	fromVariable := len(lists) == 0
	if fromVariable {
		lists = []string{cmp.Or(s.Getenv("LOCK_ADDR"), DefaultAddr)}
	}
	addrs, err := input.Addresses(lists...)
	switch {
	case err != nil && fromVariable:
		return nil, nil, fmt.Errorf("LOCK_ADDR: address %w", err)
	case err != nil:
		return nil, nil, fmt.Errorf("address %w", err)
	}
	config, err := s.TLS()
	if err == nil && config != nil && config.ServerName == "" {
		err = s.requireHostNames(addrs)
	}
	return addrs, config, err
}

// requireHostNames fails if an address has no host name to verify a certificate against.
func (s Source) requireHostNames(addrs []string) error {
	for _, addr := range addrs {
		if strings.HasPrefix(addr, "unix/") {
			return fmt.Errorf("TLS on %s needs %s", addr, s.label(serverName))
		}
	}
	return nil
}

const accessTokenFileFlag = "access-token-file"

// AccessTokenFile returns the file with the access token, or "".
func (s Source) AccessTokenFile() string {
	return cmp.Or(s.Flags[accessTokenFileFlag], input.Value(AccessTokenFileVariable, s.Getenv(AccessTokenFileVariable)))
}

// AccessToken returns the configured token, or "". Its errors never contain the token.
func (s Source) AccessToken() (string, error) {
	token, file := s.Getenv(AccessTokenVariable), s.AccessTokenFile()
	switch {
	case file != "" && token != "" && s.Flags[accessTokenFileFlag] == "":
		return "", fmt.Errorf("%s and %s are both set: unset one of them", AccessTokenVariable, AccessTokenFileVariable)
	case file != "":
		return s.ReadAccessToken(file)
	case token != "":
		return s.parseAccessToken(token, AccessTokenVariable)
	}
	return "", nil
}

// ReadAccessToken returns the token in file. Its errors never contain the token, even if the user
// gave the token in place of a path.
func (s Source) ReadAccessToken(file string) (string, error) {
	text, err := s.ReadPrivate(file)
	switch {
	case errors.Is(err, fs.ErrNotExist) && wire.IsAccessToken(file) && !strings.ContainsAny(file, `/\.`):
		return "", fmt.Errorf("reading the access token: %w; expected the path of a file, not the token itself", fs.ErrNotExist)
	case err != nil:
		return "", fmt.Errorf("reading the access token: %w", err)
	}
	if len(tokenLine.FindAll(text, 2)) > 1 {
		s.Warn(fmt.Sprintf("%s sets %s more than once, and only the first line counts; remove the others", file, AccessTokenVariable))
	}
	return s.parseAccessToken(string(text), file)
}

var tokenLine = regexp.MustCompile(`(?m)^(export )?` + AccessTokenVariable + `=`)

func (s Source) parseAccessToken(text, from string) (string, error) {
	token := input.Token(AccessTokenVariable, text)
	if slices.ContainsFunc(strings.Fields(token), wire.IsAccessToken) && !wire.IsAccessToken(token) {
		return "", fmt.Errorf("%s has more than an access token: leave one token, and put # before other text", from)
	}
	if !wire.IsAccessToken(token) {
		return "", fmt.Errorf("%s has no access token: expected %d to %d visible characters, as '%s access-token' prints them",
			from, wire.MinAccessToken, wire.MaxAccessToken, s.Command)
	}
	return token, nil
}
