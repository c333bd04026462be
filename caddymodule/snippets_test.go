package caddymodule

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
)

// snippet is a piece of a Caddyfile that the documentation shows.
type snippet struct {
	// place is the file and the line of it.
	place string
	text  string
}

// TestEverySnippetOfTheDocumentationIsValid loads what users copy. It finds the snippets
// itself: a new one needs no entry in a list.
func TestEverySnippetOfTheDocumentationIsValid(t *testing.T) {
	freshFolders(t)
	files := newDocumentedFiles(t)
	found := make(map[string]int)
	for _, s := range snippets(t) {
		found[filepath.Base(strings.Split(s.place, ":")[0])]++
		if err := files.load(s.text); err != nil {
			t.Errorf("%s: %v in\n%s", s.place, err, s.text)
		}
	}
	for _, name := range []string{"README.md", "operating.md", "guard.go"} {
		if found[name] == 0 {
			t.Errorf("no snippet was found in %s", name)
		}
	}
}

func TestEverySnippetOfTheDocumentationIsFormatted(t *testing.T) {
	t.Parallel()
	for _, s := range snippets(t) {
		if formatted := string(caddyfile.Format([]byte(s.text))); formatted != s.text {
			t.Errorf("%s: caddy fmt changes it to\n%s", s.place, formatted)
		}
	}
}

// Caddy wants the end of a block on a line of its own, so what stands between backticks
// cannot have one.
func TestNoBlockOfTheDocumentationIsOnOneLine(t *testing.T) {
	t.Parallel()
	oneLine := regexp.MustCompile("`[^`{]*\\S \\{ [^`…\"]*\\}`")
	eachDocument(t, ".md", func(path, text string) {
		for i, line := range strings.Split(text, "\n") {
			for _, block := range oneLine.FindAllString(line, -1) {
				t.Errorf("%s:%d: Caddy refuses %s; write it on several lines", path, i+1, block)
			}
		}
	})
}

// surroundings are what a fragment can stand in, from the outside in.
var surroundings = []string{
	"%s",
	"{\nlock {\n%s\n}\n}",
	"{\nlayer4 {\n127.0.0.1:7301 {\n%s\n}\n}\n}",
	"{\nlayer4 {\n127.0.0.1:7301 {\nroute {\n%s\n}\n}\n}\n}",
	"http://127.0.0.1:8080 {\n%s\n}",
}

// load validates a snippet in the first surroundings in which Caddy can read it.
func (f *documentedFiles) load(text string) error {
	text = f.provide(text)
	var unread []error
	for _, around := range surroundings {
		adapted, err := adapt(fmt.Sprintf(around, text))
		if err == nil {
			return validate(adapted)
		}
		unread = append(unread, err)
	}
	return fmt.Errorf("no surroundings make it a Caddyfile: %w", errors.Join(unread...))
}

// documentedFiles stand for the files and variables that snippets name.
type documentedFiles struct {
	t                      *testing.T
	cert, key, crl, secret string
	// logs is a folder.
	logs string
}

func newDocumentedFiles(t *testing.T) *documentedFiles {
	t.Helper()
	ca := newAuthority(t)
	f := &documentedFiles{t: t, secret: filepath.Join(t.TempDir(), "secret"), logs: t.TempDir()}
	f.cert, f.key = ca.files(ca.issue(serverName))
	f.crl = filepath.Join(t.TempDir(), "crl.pem")
	mustDo(t, os.WriteFile(f.crl, ca.revoke(), 0o600))
	mustDo(t, os.WriteFile(f.secret, []byte(secretText), 0o600))
	return f
}

var (
	fileName     = regexp.MustCompile(`/etc/[\w./-]+`)
	variableName = regexp.MustCompile(`\{(?:env\.|\$)(\w+)\}`)
)

// provide sets the variables that a snippet names, and replaces its files.
func (f *documentedFiles) provide(text string) string {
	for _, variable := range variableName.FindAllStringSubmatch(text, -1) {
		f.t.Setenv(variable[1], valueOf(variable[1]))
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

// valueOf returns a value of the kind that the name of a variable tells.
func valueOf(variable string) string {
	switch {
	case strings.HasSuffix(variable, "_TOKEN_SHA256"):
		return hashOf(nil)
	case strings.HasSuffix(variable, "_PASSWORD_HASH"):
		return "$2a$14$aCnNGJtgVIWsPJZZ2jTj5OfRfFu1Qdc8hjvJgx5b4wAr2Vsf2.0nq"
	default:
		return secretText
	}
}

// snippets returns the Caddyfiles and pieces of them in all documents, and in the doc
// comments of this package and those below it.
func snippets(t *testing.T) []snippet {
	t.Helper()
	var found []snippet
	eachDocument(t, ".md", func(path, text string) { found = append(found, fenced(path, text)...) })
	eachDocument(t, ".go", func(path, text string) {
		if strings.HasPrefix(path, "../caddymodule/") && !strings.HasSuffix(path, "_test.go") {
			found = append(found, commented(t, path, text)...)
		}
	})
	return found
}

// eachDocument calls do with each file of the repository whose name ends so.
func eachDocument(t *testing.T, ext string, do func(path, text string)) {
	t.Helper()
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && path != "..":
			return fs.SkipDir // such as .git
		case filepath.Ext(path) != ext:
			return nil
		}
		text, err := os.ReadFile(path)
		do(filepath.ToSlash(path), string(text))
		return err
	})
	mustDo(t, err)
}

// opening is the first line of a block in a Caddyfile. Lines of Go and of a shell that end
// so have parentheses or an assignment, and diagrams have none.
var opening = regexp.MustCompile(`(?m)^\s*([^()=\n]+ )?\{$`)

// fenced returns the snippets between the fences of a Markdown file. A fence that names
// another language has none.
func fenced(path, text string) []snippet {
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
		if language == "caddyfile" || language == "" && opening.MatchString(block) {
			found = append(found, snippet{fmt.Sprintf("%s:%d", path, begin+1), block})
		}
	}
	return found
}

// commented returns the snippets in the doc comments of a Go file. What has values such as
// <duration> is a grammar.
func commented(t *testing.T, path, text string) []snippet {
	t.Helper()
	places := token.NewFileSet()
	file, err := parser.ParseFile(places, path, text, parser.ParseComments)
	mustDo(t, err)
	var found []snippet
	for _, comment := range file.Comments {
		for block := range codeBlocks(comment) {
			if opening.MatchString(block) && !strings.Contains(block, "<") {
				found = append(found, snippet{places.Position(comment.Pos()).String(), block})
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
