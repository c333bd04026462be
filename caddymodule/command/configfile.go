package command

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/caddyserver/caddy/v2/caddyconfig"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// readConfig adapts a configuration file to JSON as Caddy would, but without logging. The file "-"
// is standard input.
func readConfig(sys *cli.System, file, adapterName string) ([]byte, error) {
	text, err := readFile(sys, file)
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

func readFile(sys *cli.System, file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(sys.Stdin)
	}
	return os.ReadFile(file)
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
