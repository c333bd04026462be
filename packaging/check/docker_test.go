package check

import (
	"strings"
	"testing"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/linter"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
)

// The nonroot base image runs as user 65532.
func TestImageDoesNotRunAsRoot(t *testing.T) {
	t.Parallel()
	text := read(t, "../Dockerfile")
	if last := text[strings.LastIndex(text, "\nFROM "):]; !strings.HasPrefix(last, "\nFROM gcr.io/distroless/static-debian13:nonroot\n") || strings.Contains(last, "\nUSER ") {
		t.Errorf("the last stage begins with %.80q, want the nonroot base and no USER", last)
	}
}

func TestDockerfilePassesLint(t *testing.T) {
	t.Parallel()
	parsed, err := parser.Parse(strings.NewReader(read(t, "../Dockerfile")))
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range parsed.Warnings {
		t.Error(w.Short)
	}
	lint := linter.New(&linter.Config{Warn: func(rule, description, _, message string, _ []parser.Range) {
		t.Errorf("%s: %s (%s)", rule, message, description)
	}})
	if _, _, err := instructions.Parse(parsed.AST, lint); err != nil {
		t.Error(err)
	}
}

// The probes of the chart and the example CronJob rely on these lines.
func TestBothImagesHaveTheClient(t *testing.T) {
	t.Parallel()
	_, stages, _ := strings.Cut(read(t, "../Dockerfile"), " AS client\n")
	client, server, _ := strings.Cut(stages, "\nFROM ")
	for _, stage := range []string{client, server} {
		if !strings.Contains(stage, " /caddylock /usr/bin/caddylock\n") {
			t.Errorf("this stage does not copy the client:\n%s", stage)
		}
	}
	if !strings.Contains(client, "\nUSER 65532:65532\n") {
		t.Error("the client's image does not run as user 65532")
	}
}
