// Lint runs the checks that go vet and staticcheck lack:
//
//	lint ./...
//
// It omits errorlint, bodyclose, nilerr, noctx, contextcheck and predeclared, which report only
// false positives here.
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/kisielk/errcheck/errcheck"
	gosec "github.com/securego/gosec/v2/goanalysis"
	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/passes/ctrlflow"
	"golang.org/x/tools/go/analysis/passes/nilness"
	"golang.org/x/tools/go/analysis/passes/unusedwrite"
	"golang.org/x/tools/go/packages"
)

// unchecked lists the functions whose errors may be ignored silently.
var unchecked = []string{
	// The connection or body is finished, whatever Close returns.
	"(net.Conn).Close",
	"(io.ReadCloser).Close",
	// Flush reports the error.
	"fmt.Fprint(*text/tabwriter.Writer)",
	"fmt.Fprintf(*text/tabwriter.Writer)",
}

// excludedRules lists the gosec rules that do not apply here.
var excludedRules = []string{
	"G103", // unsafe: the few uses say why they are safe
	"G104", // unchecked errors: errcheck covers them
	"G115", // integer conversions: gosec misses bounds that are checked elsewhere
	"G204", // commands from variables: the purpose of "caddylock run"
	"G304", // files named by variables: operators name them
	"G404", // weak random numbers: used only to spread load; secrets come from crypto/rand
	"G702", // as G204
	"G703", // as G304; the status page serves only an embed.FS
}

func main() {
	found, err := lint(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "lint:", err)
	}
	if found || err != nil {
		os.Exit(1)
	}
}

// lint prints the findings for the packages, excluding their tests.
func lint(patterns []string) (found bool, err error) {
	errcheck.DefaultExcludedSymbols = append(errcheck.DefaultExcludedSymbols, unchecked...)
	if err := gosec.Analyzer.Flags.Set("exclude", strings.Join(excludedRules, ",")); err != nil {
		return false, err
	}
	// At low confidence, gosec mistakes words such as "token" for secrets.
	if err := gosec.Analyzer.Flags.Set("confidence", "medium"); err != nil {
		return false, err
	}
	// Skip the analysis of dependencies. It takes minutes, and would only show which functions
	// never return.
	ctrlflow.Analyzer.FactTypes = nil
	pkgs, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax}, patterns...)
	if err != nil {
		return false, err
	}
	if n := packages.PrintErrors(pkgs); n > 0 {
		return false, fmt.Errorf("%d errors in packages", n)
	}
	analyzers := []*analysis.Analyzer{errcheck.Analyzer, gosec.Analyzer, nilness.Analyzer, unusedwrite.Analyzer}
	graph, err := checker.Analyze(analyzers, pkgs, nil)
	if err != nil {
		return false, err
	}
	for _, action := range graph.Roots {
		found = found || action.Err != nil || len(action.Diagnostics) > 0
	}
	return found, graph.PrintText(os.Stderr, -1)
}
