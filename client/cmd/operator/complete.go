package operator

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const (
	// completionTimeout is how long key completion may block the shell.
	completionTimeout = time.Second
	// maxCompletions limits the keys offered to the shell.
	maxCompletions = 100
)

// completeKey offers the keys that are held or waited for.
func (a *adminClient) completeKey(_ *cobra.Command, args []string, typed string) (keys []string, _ cobra.ShellCompDirective) {
	a.timeout = completionTimeout
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var page adminapi.Page
	query := url.Values{"prefix": {typed}, "limit": {strconv.Itoa(maxCompletions)}}
	if a.get(context.Background(), "/lock/keys", query, &page) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	for _, lock := range page.Keys {
		if key := lock.Raw(); cli.QuoteKey(key) == key { // Skip keys that need quoting.
			keys = append(keys, key)
		}
	}
	return keys, cobra.ShellCompDirectiveNoFileComp
}
