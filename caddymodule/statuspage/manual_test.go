package statuspage

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

// printed returns the first code block of a page that contains the text.
func printed(t *testing.T, page, text string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../..", page))
	must(t, err)
	for _, block := range regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```").FindAllStringSubmatch(string(content), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no block with %q", page, text)
	return ""
}

// chartValue returns a text of the chart's values that is indented by four spaces.
func chartValue(values, name string) string {
	return regexp.MustCompile(`  ` + name + `: \|\n((?:    .*\n)+)`).FindStringSubmatch(values)[1]
}

func TestPagesOfTheManualGiveTheRightsThatItNames(t *testing.T) {
	site(t, "lock_status")
	t.Setenv("OPS_PASSWORD_HASH", "$2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu")
	t.Setenv("BILLING_SHA256", strings.Repeat("a", 64))
	t.Setenv("DEPLOY_TOKEN_SHA256", strings.Repeat("b", 64))

	example, err := os.ReadFile("../../caddyfile.example")
	must(t, err)
	uncommented := regexp.MustCompile(`(?m)^\t+# (access|basic_auth) {\n(\t+#.*\n)+`).ReplaceAllStringFunc(string(example), func(block string) string {
		return strings.ReplaceAll(block, "# ", "")
	})
	firstRules := printed(t, "docs/operate/access.md", "allow query *")
	localPage := printed(t, "docs/operate/status-page.md", "bind 127.0.0.1")
	publicPage := strings.Replace(printed(t, "docs/operate/status-page.md", "basic_auth"), "lock-a.example.com {", "http://127.0.0.1:7311 {\nbind 127.0.0.1", 1)
	values := printed(t, "docs/operate/kubernetes.md", "lock_status")
	chart := "{\nlock {\naccess {\n" + chartValue(values, "access") + "}\n}\n}\n" + strings.Replace(chartValue(values, "sites"), "localhost:8080", "127.0.0.1:7311", 1)

	looks, releases := probes[:6], probes[:8]
	for name, c := range map[string]struct {
		config            string
		ofStranger, ofOps []string
	}{
		"the first rules beside the local page": {firstRules + localPage, looks, looks},
		"the public page":                       {publicPage, nil, releases},
		"the example with rules and a login":    {uncommented, nil, looks},
		"the chart's values":                    {chart, nil, looks},
	} {
		page := ports.Free(t)
		_, port, _ := strings.Cut(page, ":")
		config := strings.NewReplacer(":7311", ":"+port, "127.0.0.1:7301", ports.Free(t)).Replace(c.config)
		load(t, regexp.MustCompile(`(?m)^{$`).ReplaceAllString(config, "{\nadmin off"))

		// Without the option handoff, the page has no such route.
		rights := func(visitor func(*http.Request)) []string {
			return slices.DeleteFunc(rightsOf(t, page, visitor), func(probe string) bool { return probe == "POST /handoff" })
		}
		ofStranger, ofOps := rights(func(*http.Request) {}), rights(func(r *http.Request) { r.SetBasicAuth("ops", "night") })
		if !slices.Equal(ofStranger, c.ofStranger) || !slices.Equal(ofOps, c.ofOps) {
			t.Errorf("%s: a stranger may %q and ops %q, want %q and %q", name, ofStranger, ofOps, c.ofStranger, c.ofOps)
		}
	}
}
