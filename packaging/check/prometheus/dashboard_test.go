package prometheus

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// Grafana substitutes the interval. The other variables are inside strings, so they parse as they
// are.
var variables = strings.NewReplacer("$__rate_interval", "1m")

func TestDashboardQueriesParse(t *testing.T) {
	file, err := os.ReadFile("../../grafana-dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(file, &dashboard); err != nil {
		t.Fatal(err)
	}
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries++
			if _, err := promParser.ParseExpr(variables.Replace(target.Expr)); err != nil {
				t.Errorf("%s: %s: %v", panel.Title, target.Expr, err)
			}
		}
	}
	if queries == 0 {
		t.Error("the dashboard has no queries")
	}
}
