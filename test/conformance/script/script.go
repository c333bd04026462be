// Package script parses the scenarios of the conformance suite and matches their patterns. It knows
// the form of a step, but not its meaning.
package script

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Scenario is a titled list of steps.
type Scenario struct {
	File, Title string
	Steps       []Step
}

// Step is a line of the form "@driver id: verb args -> want". Only the verb is required.
type Step struct {
	// Line and Text are the step's place and spelling in its file.
	Line int
	Text string

	Driver, ID, Verb string
	Args, Want       []string
}

// Parse returns the scenarios in the text of a file.
func Parse(file, text string) ([]Scenario, error) {
	var all []Scenario
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		title, isTitle := strings.CutPrefix(line, "=== ")
		switch {
		case line == "" || line[0] == '#':
		case isTitle && slices.ContainsFunc(all, func(s Scenario) bool { return s.Title == title }):
			return nil, fmt.Errorf("%s:%d: the title is used twice", file, i+1)
		case isTitle:
			all = append(all, Scenario{File: file, Title: title})
		case all == nil:
			return nil, fmt.Errorf("%s:%d: begin with === and a title", file, i+1)
		default:
			step, err := parseStep(line)
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
			step.Line = i + 1
			all[len(all)-1].Steps = append(all[len(all)-1].Steps, step)
		}
	}
	if i := slices.IndexFunc(all, func(s Scenario) bool { return s.Steps == nil }); i >= 0 {
		return nil, fmt.Errorf("%s: %q has no steps", file, all[i].Title)
	}
	return all, nil
}

func parseStep(line string) (Step, error) {
	s := Step{Text: line}
	words, err := split(line)
	if err != nil {
		return s, err
	}
	if i := slices.Index(words, "->"); i >= 0 {
		if words, s.Want = words[:i], words[i+1:]; len(s.Want) == 0 {
			return s, errors.New("write a pattern after ->")
		}
	}
	return s.With(words)
}

// With returns s with words in place of its verb and arguments. They may name a driver and an ID.
func (s Step) With(words []string) (Step, error) {
	if len(words) > 0 && strings.HasPrefix(words[0], "@") {
		s.Driver, words = words[0], words[1:]
	}
	if len(words) > 0 && strings.HasSuffix(words[0], ":") {
		s.ID, words = strings.TrimSuffix(words[0], ":"), words[1:]
	}
	if len(words) == 0 {
		return s, errors.New("the step has no verb")
	}
	s.Verb, s.Args = words[0], words[1:]
	return s, nil
}

// split splits a line at the spaces outside double quotes, and removes the quotes.
func split(line string) ([]string, error) {
	words := []string{""}
	for line != "" {
		switch line[0] {
		case ' ':
			words, line = append(words, ""), strings.TrimLeft(line, " ")
		case '"':
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return nil, fmt.Errorf("bad quoted text: %s", line)
			}
			text, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it.
			words[len(words)-1] += text
			line = line[len(quoted):]
		default:
			words[len(words)-1] += line[:1]
			line = line[1:]
		}
	}
	return words, nil
}
