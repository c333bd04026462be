package main

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

// report returns the counts as text: all branches or the notable ones, and then a summary.
func report(branches []branch, all bool, rarest int) string {
	if all {
		return table("all branches", branches) + summary(branches)
	}
	ran := filter(branches, func(b branch) bool { return b.ran.total() > 0 })
	slices.SortStableFunc(ran, func(a, b branch) int { return cmp.Compare(a.ran.total(), b.ran.total()) })
	return table("the rarest branches", ran[:min(max(rarest, 0), len(ran))]) +
		table("branches without a story, which a seed reaches by chance", filter(branches, onlyInSeeds)) +
		summary(branches)
}

func inStories(b branch) bool { return b.ran[stories] > 0 }

func onlyInSeeds(b branch) bool { return !inStories(b) && b.ran[seeds] > 0 }

func filter(branches []branch, keep func(branch) bool) []branch {
	return slices.DeleteFunc(slices.Clone(branches), func(b branch) bool { return !keep(b) })
}

func table(title string, branches []branch) string {
	if len(branches) == 0 {
		return ""
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%9s %9s  %s\n", "stories", "seeds", title)
	for _, b := range branches {
		fmt.Fprintf(&out, "%9d %9d  %s (%s:%d)\n", b.ran[stories], b.ran[seeds], b.name, b.file, b.line)
	}
	return out.String() + "\n"
}

// summary has a row for each package and one for the total.
func summary(branches []branch) string {
	var out strings.Builder
	row := func(name string, of []branch) {
		byStory, bySeed := len(filter(of, inStories)), len(filter(of, onlyInSeeds))
		fmt.Fprintf(&out, "%9d %11d %14d %6d  %s\n", len(of), byStory, bySeed, len(of)-byStory-bySeed, name)
	}
	out.WriteString(" branches  in stories  only in seeds  never\n")
	var packages []string
	for _, b := range branches {
		if dir := path.Dir(b.file); !slices.Contains(packages, dir) {
			packages = append(packages, dir)
			row(dir, filter(branches, func(b branch) bool { return path.Dir(b.file) == dir }))
		}
	}
	row("total", branches)
	return out.String()
}
