package command

import (
	"errors"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	"github.com/spf13/cobra"
)

const summary = "Acquires, renews and releases locks, and runs commands under them"

func init() {
	caddycmd.RegisterCommand(caddycmd.Command{
		Name:      "lock",
		Usage:     "<command>",
		Short:     summary,
		CobraFunc: func(lock *cobra.Command) { setUpLockCommand(lock, processSystem()) },
	})
}

// exitThroughCaddy returns an error that makes Caddy's Main exit with code. Main maps every error
// to 1, except an unexported type that only WrapCommandFuncForCobra creates.
func exitThroughCaddy(code int) error {
	if code == 1 {
		return errors.New("exit status 1")
	}
	return caddycmd.WrapCommandFuncForCobra(func(caddycmd.Flags) (int, error) {
		return code, nil
	})(new(cobra.Command), nil)
}
