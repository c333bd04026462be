package command

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/caddyserver/caddy/v2/caddyconfig"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// decide answers a query according to the access rules in a configuration file.
func decide(sys *cli.System, file, adapter string, q adminapi.AccessQuery) (*adminapi.AccessDecision, error) {
	config, err := readConfig(sys, file, adapter)
	if err != nil {
		return nil, err
	}
	rules, err := caddymodule.RulesIn(config)
	if err != nil {
		return nil, cli.UsageErrorf("%s: %w", file, err)
	}
	for _, warning := range caddymodule.WarningsIn(config) {
		sys.PrintStderr("warning: " + warning)
	}
	answer, err := api.AccessQuery(q).Evaluate(rules)
	if err != nil {
		return nil, cli.UsageErrorf("%w", err)
	}
	return answer, nil
}

// readConfig adapts a configuration file to JSON as Caddy would, but without logging.
func readConfig(sys *cli.System, file, adapterName string) ([]byte, error) {
	text, err := sys.ReadFile(file)
	if err != nil {
		return nil, cli.UsageErrorf("reading the configuration: %w", err)
	}
	adapterName = cmp.Or(adapterName, adapterFor(file))
	if adapterName == "" {
		return text, nil
	}
	adapter := caddyconfig.GetAdapter(adapterName)
	if adapter == nil {
		return nil, cli.UsageErrorf("unknown adapter %q; use caddyfile, or omit --adapter for JSON", adapterName)
	}
	config, _, err := adapter.Adapt(text, map[string]any{"filename": file})
	if err != nil {
		return nil, cli.UsageErrorf("%s: %w", file, err)
	}
	return config, nil
}

// adapterFor chooses the adapter by file name, as Caddy does. It returns "" for JSON.
func adapterFor(file string) string {
	name := filepath.Base(file)
	extension := strings.TrimPrefix(filepath.Ext(name), ".")
	switch {
	case extension == "json":
		return ""
	case extension != "" && caddyconfig.GetAdapter(extension) != nil:
		return extension
	case strings.HasPrefix(strings.ToLower(name), "caddyfile"):
		return "caddyfile"
	}
	return ""
}
