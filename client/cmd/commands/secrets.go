package commands

import (
	"errors"
	"fmt"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	accessTokenVariable = settings.AccessTokenVariable
	// tokenWithheld tells a nested caddylock or library that it did not get the wrapper's access token.
	tokenWithheld = settings.WithheldVariable + "=" + accessTokenVariable
)

// isSecret reports whether name is LOCK_ACCESS_TOKEN, LOCK_SECRET, or a prefixed form such as
// OLD_LOCK_SECRET. The path in LOCK_ACCESS_TOKEN_FILE is not a secret.
func isSecret(name string) bool {
	name = "_" + name
	return strings.HasSuffix(name, "_"+accessTokenVariable) || strings.HasSuffix(name, "_LOCK_SECRET")
}

// withoutSecrets returns environ without the secret variables.
func withoutSecrets(environ []string) []string {
	list := make([]string, 0, len(environ)+1)
	withheld := false
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		if !isSecret(name) {
			list = append(list, variable)
		}
		withheld = withheld || name == accessTokenVariable
	}
	if withheld {
		list = append(list, tokenWithheld)
	}
	return list
}

// hasTokenFromFlag reports whether the user has passed --access-token-file, which no child inherits.
func (c *connection) hasTokenFromFlag() bool {
	return c.flags != nil && c.flags.Changed("access-token-file")
}

// explainDenied adds the likely remedy to a denial. The server's reply does not name the rule.
func (c *connection) explainDenied(err error) error {
	if !errors.Is(err, wire.CodeDenied) {
		return err
	}
	if c.source().AccessTokenFile() != "" || c.sys.Getenv(accessTokenVariable) != "" {
		return mentionPrefix(err)
	}
	if c.sys.Getenv(settings.WithheldVariable) == "" {
		return err
	}
	return fmt.Errorf("%w; the enclosing '%s run' withheld its access token: use --pass-secrets there, or --envfile or --access-token-file here",
		err, c.sys.Name)
}

// mentionPrefix adds a hint to a denial that a key outside the team's prefix would cause.
func mentionPrefix(err error) error {
	refused, ok := errors.AsType[*client.RefusedError](err)
	if !ok || errors.Is(err, settings.ErrSharedOnly) {
		return err
	}
	switch refused.Op {
	case wire.OpAcquire, wire.OpQuery, wire.OpWho:
		return fmt.Errorf("%w; check the key's prefix: a team's keys usually begin with its name, as in TEAM/KEY", err)
	}
	return err
}
