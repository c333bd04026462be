package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	_ "github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile" // the adapter
)

// Each file holds a Caddyfile and the JSON that it adapted to at its commit.
func TestOldConfigurationsKeepTheirMeaning(t *testing.T) {
	for _, name := range recorded(t, "adapt/*") {
		file, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		caddyfile, wantJSON, _ := strings.Cut(string(file), "----------\n")
		adapted, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(caddyfile), nil)
		if err != nil {
			t.Errorf("%s is rejected: %v", name, err)
			continue
		}
		var got, want any
		if err := errors.Join(json.Unmarshal(adapted, &got), json.Unmarshal([]byte(wantJSON), &want)); err != nil {
			t.Fatal(err)
		}
		if diff := difference(want, got); diff != "" {
			t.Errorf("%s adapts to a different configuration: %s", name, diff)
		}
		eachModule("", want, func(id string, config map[string]any) {
			if err := load(id, config); err != nil {
				t.Errorf("%s: the JSON of %s is rejected: %v", name, id, err)
			}
		})
	}
}

// difference describes a part of want that got lacks, or returns "". It ignores extra fields.
func difference(want, got any) string {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if diff := difference(value, fields[name]); diff != "" {
				return name + "." + diff
			}
		}
		return ""
	case []any:
		list, _ := got.([]any)
		if len(list) != len(want) {
			return fmt.Sprintf("got %v, want %v", got, want)
		}
		for i := range want {
			if diff := difference(want[i], list[i]); diff != "" {
				return diff
			}
		}
		return ""
	}
	if !reflect.DeepEqual(want, got) {
		return fmt.Sprintf("got %v, want %v", got, want)
	}
	return ""
}

// eachModule calls do for each of this plugin's modules in a decoded JSON configuration.
func eachModule(name string, config any, do func(id string, config map[string]any)) {
	switch config := config.(type) {
	case map[string]any:
		handler, _ := config["handler"].(string)
		switch {
		case name == "lock" && handler == "":
			do("lock", config)
		case handler == "lock_status":
			do("http.handlers.lock_status", config)
		case strings.HasPrefix(handler, "lock"):
			do("layer4.handlers."+handler, config)
		}
		for name, value := range config {
			eachModule(name, value, do)
		}
	case []any:
		for _, value := range config {
			eachModule("", value, do)
		}
	}
}

// load decodes a module's configuration as Caddy does, rejecting unknown fields.
func load(id string, config map[string]any) error {
	info, err := caddy.GetModule(id)
	if err != nil {
		return err
	}
	delete(config, "handler")
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	return caddy.StrictUnmarshalJSON(text, info.New())
}
