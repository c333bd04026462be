package statuspage

import (
	"maps"
	"strings"
	"testing"
)

func TestLinksAreExpanded(t *testing.T) {
	t.Setenv("PEER", "lock-b")
	links := Links{Pages: []Link{{"{env.PEER}:7301", "https://{env.PEER}.example.com"}, {"[::1]:7302", "/c/"}}}
	want := map[string]string{"lock-b:7301": "https://lock-b.example.com", "[::1]:7302": "/c/"}
	if err := links.provision(); err != nil || !maps.Equal(links.urls, want) {
		t.Errorf("got %v, %v; want %v", links.urls, err, want)
	}
}

func TestLinkErrors(t *testing.T) {
	t.Parallel()
	for link, want := range map[Link]string{
		{"a:7301", "/again/"}:               "the node a:7301 has two links",
		{"b:7301", "b.example.com"}:         "link for 'b:7301': invalid URL",
		{"b:7301", "javascript:void(0)"}:    "invalid URL",
		{"b:7301", "https://"}:              "invalid URL",
		{"b:7301", ""}:                      "invalid URL",
		{"b:7301", "https://ops:night@b/%"}: "invalid URL",
		{"b:7301", "https://ops:night@b/"}:  "contains a login",
		{"b:7301", "{env.NO_SUCH_PAGE}"}:    "NO_SUCH_PAGE",
		{"b:port", "/b/"}:                   "link for 'b:port'",
	} {
		links := Links{Pages: []Link{{"a:7301", "/a/"}, link}}
		if err := links.provision(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "night") {
			t.Errorf("%v: got %v, want %q and no password", link, err, want)
		}
	}
}
