// Package envfile reads the LOCK_ variables of an environment file, such as the client.env of a team.
//
// The file may have a secret in any line, so errors name lines and variables, and never quote a value.
// The usual dotenv libraries quote the text near an error, and expand the $ that a token may contain.
package envfile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// pathVariables are the variables that name files.
var pathVariables = []string{
	"LOCK_TLS_CA", "LOCK_TLS_CERT", "LOCK_TLS_KEY", settings.AccessTokenFileVariable, "LOCK_STATUS_PASSWORD_FILE",
}

// identityVariables say who the client is. An access token in the file replaces all of them. Otherwise a
// second kind of token would be an error, and an operator's login would take precedence.
var identityVariables = []string{
	settings.AccessTokenVariable, settings.AccessTokenFileVariable, "LOCK_STATUS_USER", "LOCK_STATUS_PASSWORD_FILE",
}

// ownVariables are the settings of caddylock and its server.
var ownVariables = slices.Concat(pathVariables, identityVariables, trustVariables, []string{
	"LOCK_ADDR", "LOCK_NAME", "LOCK_TLS", "LOCK_TLS_SERVER_NAME", "LOCK_STATUS_URL", "LOCK_SECRET", "LOCK_ADVERTISE",
})

// isForeign reports whether an entry of the environment sets a LOCK_ variable of another program.
func isForeign(entry string) bool {
	name, _, _ := strings.Cut(entry, "=")
	return strings.HasPrefix(name, prefix) && !slices.Contains(ownVariables, name)
}

// trustVariables name the CAs. Either in the file replaces both, so that no CA of another cluster remains.
var trustVariables = []string{"LOCK_TLS_CA", "LOCK_TLS_CA_DATA"}

// Apply returns a copy of environ with the variables of the file at path. They replace those in environ,
// so that a profile for one cluster cannot redirect a command that names the file of another.
// Apply calls warn if other users can read an access token in the file.
func Apply(environ []string, path string, warn func(string)) ([]string, error) {
	values, err := read(path, warn)
	if err != nil {
		return nil, err
	}
	for _, name := range pathVariables {
		var embedded string
		if name == "LOCK_TLS_CA" {
			embedded = values["LOCK_TLS_CA_DATA"]
		}
		if values[name] != "" {
			values[name] = locate(values[name], path, embedded)
		}
	}

	replaced := slices.Collect(maps.Keys(values))
	if values[settings.AccessTokenVariable] != "" || values[settings.AccessTokenFileVariable] != "" {
		replaced = append(replaced, identityVariables...)
	}
	if slices.ContainsFunc(trustVariables, func(name string) bool { return values[name] != "" }) {
		replaced = append(replaced, trustVariables...)
	}
	environ = slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(replaced, name)
	})
	for _, name := range slices.Sorted(maps.Keys(values)) {
		environ = append(environ, name+"="+values[name])
	}
	return environ, nil
}

func read(path string, warn func(string)) (map[string]string, error) {
	if path == "" {
		return nil, errors.New("the path is empty; name a file such as client.env")
	}

	var exposure string
	text, err := settings.Source{Warn: func(message string) { exposure = message }}.ReadPrivate(path)
	if failure, ok := errors.AsType[*fs.PathError](err); ok && mayBeSecret(path) {
		return nil, fmt.Errorf("%w; expected the path of a file, not its contents", failure.Err)
	}
	if err != nil {
		return nil, err
	}

	values, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if exposure != "" && values[settings.AccessTokenVariable] != "" {
		warn(exposure)
	}
	return values, nil
}

// mayBeSecret reports whether the user may have passed variables or a token in place of a path.
func mayBeSecret(path string) bool {
	isToken := wire.IsAccessToken(path) && !strings.ContainsAny(path, `/\.`)
	return isToken || strings.ContainsAny(path, "=\n")
}

// locate returns the path of a file that the environment file names. It looks in the folder of envFile
// for a relative path. It also does so for a path that leads nowhere, because init writes the paths of
// the operator's machine, and a team copies its folder elsewhere.
//
// If embeddedCA is set, that guess must have exactly its certificates. Any other ca.pem may belong to
// another service, or still have a CA that the cluster has retired.
func locate(named, envFile, embeddedCA string) string {
	dir, err := filepath.Abs(filepath.Dir(envFile))
	if err != nil {
		return named
	}

	relative := filepath.Join(dir, named)
	if !filepath.IsAbs(named) && settings.IsAsTrusted(relative, envFile) {
		return relative
	}
	if _, err := os.Stat(named); err == nil {
		return named
	}

	base := named[strings.LastIndexAny(named, `/\`)+1:] // The path may come from another system.
	guess := filepath.Join(dir, base)
	if !settings.IsAsTrusted(guess, envFile) {
		return named
	}
	if embeddedCA != "" && !settings.HasSameCAs(guess, embeddedCA) {
		return named
	}
	return guess
}
