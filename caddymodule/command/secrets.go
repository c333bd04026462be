package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	accessTokenVariable = "LOCK_ACCESS_TOKEN"
	// withheldVariable tells a nested "caddy lock" that the wrapper removed the access token.
	withheldVariable = "LOCK_WITHHELD"
)

// isSecret reports whether name is LOCK_ACCESS_TOKEN, LOCK_SECRET, or a prefixed form such as
// OLD_LOCK_SECRET.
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
		list = append(list, withheldVariable+"="+accessTokenVariable)
	}
	return list
}

// explainDenied adds a hint to a denial if an enclosing wrapper removed the access token.
func (c *connection) explainDenied(err error) error {
	if !errors.Is(err, wire.CodeDenied) || c.accessTokenFile != "" ||
		c.sys.getenv(accessTokenVariable) != "" || c.sys.getenv(withheldVariable) == "" {
		return err
	}
	return fmt.Errorf("%w; the enclosing 'caddy lock run' removed %s: use --pass-secrets there, or --access-token-file here",
		err, accessTokenVariable)
}
