package operator

import (
	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// Caddy has the functions that read a configuration file with Caddy's code.
type Caddy struct {
	// AdminAddress returns the address of the admin endpoint in the file, or Caddy's default.
	AdminAddress func(file, adapter string) (string, error)
	// Decide answers a query according to the access rules in the file.
	Decide func(file, adapter string, q adminapi.AccessQuery) (*adminapi.AccessDecision, error)
}

// Commands returns the operator commands. caddy is nil in a program without Caddy.
func Commands(sys *cli.System, caddy *Caddy) []*cobra.Command {
	list := []*cobra.Command{
		newAccessToken(sys), newStatus(sys, caddy), newList(sys, caddy), cli.AcceptPoolNames(newShow(sys, caddy)), newPools(sys, caddy),
		cli.AcceptPoolNames(newForceRelease(sys, caddy)), newRemoveWaiter(sys, caddy),
		newEvents(sys, caddy), cli.AcceptPoolNames(newHistory(sys, caddy)), newDenials(sys, caddy), newMay(sys, caddy),
		newHandoff(sys, caddy), newDrain(sys, caddy), newRecover(sys, caddy),
	}
	if caddy == nil {
		for _, cmd := range list {
			forwardIfNeeded(sys, cmd)
		}
	}
	return list
}
