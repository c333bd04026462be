package command

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	"github.com/spf13/cobra"
)

// confineValidate keeps "caddy validate" from creating files as root. Caddy creates the log files and
// the internal CA of a configuration that it only validates, and the service could not open them.
//
// That happens before Caddy loads any app, so the lock app cannot prevent it. Instead, the command gets
// an adapter that points the configuration elsewhere.
func confineValidate(root *cobra.Command) {
	validate, _, err := root.Find([]string{"validate"})
	if err != nil || validate.Name() != "validate" || os.Geteuid() != 0 {
		return
	}

	run := validate.RunE
	validate.RunE = func(cmd *cobra.Command, args []string) error {
		file := cmp.Or(cmd.Flag("config").Value.String(), "Caddyfile")
		name := cmp.Or(cmd.Flag("adapter").Value.String(), adapterFor(file))
		adapter := &confiningAdapter{inner: caddyconfig.GetAdapter(name)}
		if name != "" && adapter.inner == nil {
			return run(cmd, args) // Caddy reports the unknown adapter.
		}
		defer func() { _ = os.RemoveAll(adapter.scratch) }()

		name = cmp.Or(name, "json") + "_as_root"
		caddyconfig.RegisterAdapter(name, adapter)
		if err := cmd.Flags().Set("adapter", name); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// confiningAdapter replaces the parts of a configuration that would create files.
type confiningAdapter struct {
	// inner is nil for JSON.
	inner caddyconfig.Adapter
	// scratch is the temporary directory that stands in for the storage, or "".
	scratch string
}

// object is a JSON object.
type object = map[string]any

// Adapt implements [caddyconfig.Adapter].
func (a *confiningAdapter) Adapt(text []byte, options map[string]any) (_ []byte, warnings []caddyconfig.Warning, err error) {
	if a.inner != nil {
		text, warnings, err = a.inner.Adapt(text, options)
		if err != nil {
			return nil, warnings, err
		}
	}
	if err := json.Unmarshal(text, new(any)); err != nil {
		return nil, warnings, fmt.Errorf("config is not valid JSON: %w; pass --adapter if it has another format", err)
	}

	var config object
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&config) != nil {
		return text, warnings, nil // Caddy explains what it expects.
	}

	changed := divertNewLogs(config["logging"])
	if storage, _ := config["storage"].(object); storage["module"] == "file_system" && isMissing(storage["root"], "pki") {
		a.scratch, err = os.MkdirTemp("", "caddy-validate")
		if err != nil {
			return nil, warnings, err
		}
		storage["root"] = a.scratch
		changed = true
	}
	if changed {
		text, err = json.Marshal(config)
	}
	return text, warnings, err
}

// divertNewLogs sends each log whose file does not exist yet to standard error. It reports whether it
// found one.
func divertNewLogs(value any) (found bool) {
	fields, _ := value.(object)
	if fields["output"] == "file" && isMissing(fields["filename"], "") {
		clear(fields)
		fields["output"] = "stderr"
		return true
	}
	for _, inner := range fields {
		found = divertNewLogs(inner) || found
	}
	return found
}

// isMissing reports whether a path of the configuration is valid, and nothing exists at path/name.
func isMissing(path any, name string) bool {
	text, _ := path.(string)
	text, err := caddy.NewReplacer().ReplaceOrErr(text, true, true)
	if err != nil || text == "" {
		return false
	}
	_, err = os.Stat(filepath.Join(text, name))
	return errors.Is(err, fs.ErrNotExist)
}
