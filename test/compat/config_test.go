package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	_ "github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile" // the adapter

	"github.com/caddylock/caddylock/test/clustertest"
)

// separator stands between a Caddyfile and the JSON that it adapted to in its release.
const separator = "----------\n"

// recordCaddyfiles has the release adapt the options that its own test data lacks.
func recordCaddyfiles(t *testing.T) {
	node := clustertest.New(t, singleNode("")).Nodes[0]
	names, _ := filepath.Glob("testdata/*.caddyfile")
	for _, name := range names {
		adapted, err := node.Command("adapt", "--pretty", "--config", name).Output()
		if err != nil {
			t.Fatalf("adapting %s: %v", name, err)
		}
		writeFile(t, filepath.Join("testdata", *record, "adapt", filepath.Base(name)+"test"), readFile(t, name)+separator+string(adapted))
	}
}

func TestRecordedConfigurationsKeepTheirMeaning(t *testing.T) {
	if *record != "" {
		recordCaddyfiles(t)
		return
	}
	for _, name := range recorded(t, "adapt/*") {
		caddyfile, wantJSON, _ := strings.Cut(readFile(t, name), separator)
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

// eachModule calls do for each of this plugin's modules in a decoded JSON configuration. path has the
// names of the fields that lead to config.
func eachModule(path string, config any, do func(id string, config map[string]any)) {
	switch config := config.(type) {
	case map[string]any:
		handler, _ := config["handler"].(string)
		switch {
		case strings.HasSuffix(path, "/lock") && handler == "":
			do("lock", config)
		case !strings.HasPrefix(handler, "lock"):
		case strings.HasPrefix(path, "/apps/http/") && !strings.Contains(path, "/listener_wrappers/"):
			do("http.handlers."+handler, config)
		default:
			do("layer4.handlers."+handler, config)
		}
		for name, value := range config {
			eachModule(path+"/"+name, value, do)
		}
	case []any:
		for _, value := range config {
			eachModule(path, value, do)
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
