package compat

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// requirement matches a module and its version, in go.mod and in modules.txt.
var requirement = regexp.MustCompile(`(?m)^\s*(?:require )?(\S+) (v\d\S*)`)

var digits = regexp.MustCompile(`\d+`)

// sortable returns a text whose alphabetical order is the order of the versions.
func sortable(version string) string {
	version = strings.TrimSuffix(version, "+incompatible")
	if !strings.Contains(version, "-") {
		version += "~" // A release follows its candidates and its pseudo-versions.
	}
	return digits.ReplaceAllStringFunc(version, func(number string) string { return fmt.Sprintf("%020s", number) })
}

// lowered describes the requirements of goMod that are older than a released one.
func lowered(goMod, released string) (found []string) {
	current := make(map[string]string)
	for _, match := range requirement.FindAllStringSubmatch(goMod, -1) {
		current[match[1]] = match[2]
	}

	for _, match := range requirement.FindAllStringSubmatch(released, -1) {
		module, floor := match[1], match[2]
		version, isRequired := current[module]
		if isRequired && sortable(version) < sortable(floor) {
			found = append(found, fmt.Sprintf("go.mod has %s %s, but a release had %s", module, version, floor))
		}
	}
	return found
}

// A newer version can hold a fix that no advisory names, so govulncheck cannot replace this test.
func TestNoModuleIsOlderThanInAnyRelease(t *testing.T) {
	goMod := readFile(t, repository+"/go.mod")
	if strings.Contains(goMod, "=>") {
		t.Error("go.mod replaces a module, so its requirements do not say which version is built")
	}
	for _, problem := range lowered(goMod, readFile(t, "testdata/all/modules.txt")) {
		t.Error(problem)
	}
}

func TestEveryKindOfOlderVersionCountsAsLowered(t *testing.T) {
	ascending := []string{
		"v0.0.0-20251216020129-fea342f6d747", "v0.0.0-20260331191114-261f960a40d1", "v0.9.0",
		"v0.9.1-0.20260814222900-a849f4e2cd68", "v0.9.1-rc.9", "v0.9.1-rc.10", "v0.9.1", "v0.10.0", "v2.0.0+incompatible",
	}
	for _, layout := range []string{"require a/b %s\n", "require (\r\n\ta/b %s // indirect\r\n)\r\n"} {
		for i, version := range ascending {
			for j, floor := range ascending {
				got := lowered(fmt.Sprintf(layout, version), "a/b "+floor+"\nno/longer/used v1.0.0\n")
				if (len(got) > 0) != (i < j) {
					t.Errorf("%s after a release with %s: got %q", version, floor, got)
				}
			}
		}
	}
}
