package caddymodule

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/replication/config"
)

func TestEachOptionOfTheTableChangesOnlyItsOwnValue(t *testing.T) {
	t.Parallel()
	defaults := config.DefaultOptions()
	for _, row := range config.Table {
		var text string
		switch value := row.Value.(type) {
		case config.Number:
			text = strconv.Itoa(value.Max - 1)
		case config.Duration:
			text = value.Max.String()
		case config.Choice:
			text = value.Words[1]
		default:
			continue
		}

		app := adaptApp(t, row.Name+" "+text)
		options, err := app.tableOptions()
		must(t, err)
		for _, other := range config.Table {
			want := other.Value.Text(&defaults)
			if other.Name == row.Name {
				want = text
			}
			if got := other.Value.Text(&options); got != want {
				t.Errorf("after '%s %s', %s is %s, want %s", row.Name, text, other.Name, got, want)
			}
		}
	}
}

// The manual, the Caddyfile's grammar and the comments of App are prose, so they cannot derive from
// the table.
func TestEachOptionIsDocumentedWithItsDefault(t *testing.T) {
	t.Parallel()
	manual, grammar := readFile(t, "../docs/reference/configuration.md"), readFile(t, "caddyfile.go")
	comments := strings.NewReplacer("\n\t// ", " ", "`", "").Replace(readFile(t, "app.go"))
	for field := range reflect.TypeFor[App]().Fields() {
		name := jsonName(field)
		if name == "" {
			continue
		}
		if !strings.Contains(manual, "\n| `"+name) || !strings.Contains(grammar, "//\t\t\t"+name) {
			t.Errorf("the configuration's page or the grammar in caddyfile.go lacks %s", name)
		}

		text := defaultText(name)
		if text == "" {
			continue
		}
		if !strings.Contains(manual, "| `"+name+"` | `"+text+"`") {
			t.Errorf("the configuration's page does not give %s the default %s", name, text)
		}
		if !regexp.MustCompile(`Default: ` + text + `\b.*\n\t` + field.Name + ` `).MatchString(comments) {
			t.Errorf("the comment of App.%s does not give the default %s", field.Name, text)
		}
	}
}

// defaultText returns "" for an option that has no default in the table.
func defaultText(name string) string {
	switch value := config.ValueOf(name).(type) {
	case config.Number:
		return strconv.Itoa(value.Default)
	case config.Choice:
		return value.Words[0]
	case config.Duration:
		if value.Default > 0 {
			return durations.Text(value.Default)
		}
	}
	return ""
}
