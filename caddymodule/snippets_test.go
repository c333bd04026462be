package caddymodule

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/sources"
)

// snippet is a piece of a Caddyfile that the documentation shows.
type snippet struct {
	// position is the snippet's file and line.
	position string
	text     string
}

// Users copy snippets, so each must load. The test finds new ones automatically.
func TestSnippetsAreValid(t *testing.T) {
	freshDirs(t)
	files := newSnippetFixtures(t)
	found := make(map[string]int)
	for _, s := range snippets(t) {
		found[filepath.Base(strings.Split(s.position, ":")[0])]++
		if err := files.load(s.text); err != nil {
			t.Errorf("%s: %v in\n%s", s.position, err, s.text)
		}
	}
	for _, name := range []string{"access.md", "audit.md", "cluster.md", "configuration.md", "guard.go"} {
		if found[name] == 0 {
			t.Errorf("no snippet was found in %s", name)
		}
	}
}

func TestSnippetsAreFormatted(t *testing.T) {
	t.Parallel()
	for _, s := range snippets(t) {
		if formatted := string(caddyfile.Format([]byte(s.text))); formatted != s.text {
			t.Errorf("%s: caddy fmt changes it to\n%s", s.position, formatted)
		}
	}
}

// Caddy requires a closing brace on its own line, so inline code cannot show a block.
func TestDocsHaveNoOneLineBlocks(t *testing.T) {
	t.Parallel()
	oneLine := regexp.MustCompile("`[^`{]*\\S \\{ [^`…\"]*\\}`")
	eachFile(t, ".md", func(path, text string) {
		for i, line := range strings.Split(text, "\n") {
			for _, block := range oneLine.FindAllString(line, -1) {
				t.Errorf("%s:%d: Caddy rejects %s; write it on several lines", path, i+1, block)
			}
		}
	})
}

// contexts are the blocks in which a snippet may belong, outermost first.
var contexts = []string{
	"%s",
	"{\nlock {\n%s\n}\n}",
	"{\nlayer4 {\n127.0.0.1:7301 {\n%s\n}\n}\n}",
	"{\nlayer4 {\n127.0.0.1:7301 {\nroute {\n%s\n}\n}\n}\n}",
	"http://127.0.0.1:8080 {\n%s\n}",
}

// load validates a snippet in the first context in which it parses.
func (f *snippetFixtures) load(text string) error {
	text = f.provide(text)
	var errs []error
	for _, around := range contexts {
		adapted, err := adapt(fmt.Sprintf(around, text))
		if err == nil {
			return validate(adapted)
		}
		errs = append(errs, err)
	}
	return fmt.Errorf("the snippet does not parse in any context: %w", errors.Join(errs...))
}

// snippetFixtures provides the files and environment variables that snippets refer to.
type snippetFixtures struct {
	t                      *testing.T
	cert, key, crl, secret string
	// logs is a directory.
	logs string
}

func newSnippetFixtures(t *testing.T) *snippetFixtures {
	t.Helper()
	ca := newAuthority(t)
	f := &snippetFixtures{t: t, secret: filepath.Join(t.TempDir(), "secret"), logs: platform.LogDir(t)}
	f.cert, f.key = ca.files(ca.issue(serverName))
	f.crl = filepath.Join(t.TempDir(), "crl.pem")
	must(t, os.WriteFile(f.crl, ca.revoke(), 0o600))
	must(t, os.WriteFile(f.secret, []byte(secretText), 0o600))
	return f
}

var (
	fileName     = regexp.MustCompile(`/etc/[\w./-]+`)
	variableName = regexp.MustCompile(`\{(?:env\.|\$)(\w+)\}`)
)

// provide sets the variables that a snippet names, and replaces its files.
func (f *snippetFixtures) provide(text string) string {
	for _, variable := range variableName.FindAllStringSubmatch(text, -1) {
		f.t.Setenv(variable[1], f.sampleValue(variable[1]))
	}
	text = strings.ReplaceAll(text, "/var/log/caddy", f.logs)
	return fileName.ReplaceAllStringFunc(text, func(name string) string {
		switch ext := filepath.Ext(name); {
		case strings.HasSuffix(name, "-key.pem"):
			return f.key
		case strings.HasSuffix(name, "-crl.pem"):
			return f.crl
		case ext == ".pem", ext == ".crt":
			return f.cert
		default:
			return f.secret
		}
	})
}

// sampleValue returns a value that suits the variable's name.
func (f *snippetFixtures) sampleValue(variable string) string {
	switch {
	case variable == "LOCK_ADDR":
		return "127.0.0.1:7301"
	case variable == "LOCK_TLS_CA":
		return f.cert
	case strings.HasSuffix(variable, "_TOKEN_SHA256"):
		return hashOf(nil)
	case strings.HasSuffix(variable, "_PASSWORD_HASH"):
		return "$2a$14$aCnNGJtgVIWsPJZZ2jTj5OfRfFu1Qdc8hjvJgx5b4wAr2Vsf2.0nq"
	default:
		return secretText
	}
}

// snippets returns the Caddyfile snippets in all Markdown files, including every page under docs/,
// and in the comments under caddymodule/.
func snippets(t *testing.T) []snippet {
	t.Helper()
	var found []snippet
	eachFile(t, ".md", func(path, text string) { found = append(found, markdownSnippets(path, text)...) })
	eachFile(t, ".go", func(path, text string) {
		if strings.HasPrefix(path, "../caddymodule/") && !strings.HasSuffix(path, "_test.go") {
			found = append(found, commentSnippets(t, path, text)...)
		}
	})
	return found
}

// eachFile calls do for each file in the repository with the given extension.
func eachFile(t *testing.T, ext string, do func(path, text string)) {
	t.Helper()
	err := sources.Walk(os.DirFS(".."), func(name string) error {
		path := filepath.Join("..", name)
		if filepath.Ext(path) != ext {
			return nil
		}
		text, err := os.ReadFile(path)
		do(filepath.ToSlash(path), string(text))
		return err
	})
	must(t, err)
}

// blockStart matches the first line of a Caddyfile block. It excludes Go and shell lines, which
// have parentheses or an assignment.
var blockStart = regexp.MustCompile(`(?m)^\s*([^()=\n]+ )?\{$`)

// markdownSnippets returns the fenced blocks that are marked caddyfile, or are unmarked and open a
// block.
func markdownSnippets(path, text string) []snippet {
	var found []snippet
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		indent, language, fence := strings.Cut(lines[i], "```")
		if !fence || strings.TrimSpace(indent) != "" {
			continue
		}
		begin := i + 1
		for i++; i < len(lines) && strings.TrimSpace(lines[i]) != "```"; i++ {
			lines[i] = strings.TrimPrefix(lines[i], indent)
		}
		block := strings.Join(lines[begin:i], "\n") + "\n"
		if language == "caddyfile" || language == "" && blockStart.MatchString(block) {
			found = append(found, snippet{fmt.Sprintf("%s:%d", path, begin+1), block})
		}
	}
	return found
}

// commentSnippets returns the snippets in a Go file's comments. It skips syntax descriptions, which
// contain values such as <duration>.
func commentSnippets(t *testing.T, path, text string) []snippet {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, text, parser.ParseComments)
	must(t, err)
	var found []snippet
	for _, comment := range file.Comments {
		for block := range codeBlocks(comment) {
			if blockStart.MatchString(block) && !strings.Contains(block, "<") {
				found = append(found, snippet{fset.Position(comment.Pos()).String(), block})
			}
		}
	}
	return found
}

// codeBlocks returns the indented parts of a comment.
func codeBlocks(comment *ast.CommentGroup) map[string]bool {
	blocks := make(map[string]bool)
	var block []string
	for _, line := range append(strings.Split(comment.Text(), "\n"), "end") {
		if code, indented := strings.CutPrefix(line, "\t"); indented {
			block = append(block, code)
		} else if line != "" && len(block) > 0 {
			blocks[strings.Join(slices.Concat(block, []string{""}), "\n")] = true
			block = nil
		}
	}
	return blocks
}
