// Package helptext lays out the help of all commands for a terminal, so their texts may have any width.
package helptext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// SeeAlso begins the last paragraph of a description, which follows the flags.
const SeeAlso = "See also:"

// Of returns the help of cmd. The first paragraph and the examples come before the details.
// path is what the user types to run cmd.
func Of(cmd *cobra.Command, path string) string {
	description := strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short))
	if cmd.IsAdditionalHelpTopicCommand() {
		return wrap(description) + "\n"
	}
	description, topics, _ := strings.Cut(description, "\n\n"+SeeAlso+"\n")
	summary, details, _ := strings.Cut(description, "\n\n")
	if strings.HasSuffix(summary, ":") { // It introduces the details.
		summary, details = description, ""
	}

	usage := "  " + path + strings.TrimPrefix(cmd.Use, cmd.Name())
	if cmd.HasSubCommands() {
		usage = "  " + path + " <command> [flags]"
	}
	parts := slices.Concat(
		[]string{wrap(summary), section("Usage:", usage), section("Examples:", wrap(cmd.Example)), wrap(details)},
		commandSections(cmd), flagSections(cmd), []string{section(SeeAlso, wrap(topics))},
	)
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n\n") + "\n"
}

// section returns "" for an empty body.
func section(title, body string) string {
	if body == "" {
		return ""
	}
	return title + "\n" + strings.TrimRight(body, "\n")
}

func commandSections(cmd *cobra.Command) (sections []string) {
	var topics string
	rows := make(map[string]string)
	for _, sub := range cmd.Commands() {
		row := fmt.Sprintf("  %-*s  %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		if sub.IsAdditionalHelpTopicCommand() {
			topics += row
		} else if !sub.Hidden {
			rows[sub.GroupID] += row
		}
	}

	others := "Commands:"
	for _, group := range cmd.Groups() {
		sections = append(sections, section(group.Title, wrap(rows[group.ID])))
		others = "Additional Commands:"
	}
	return append(sections, section(others, wrap(rows[""])), section("Help Topics:", wrap(topics)))
}

// flagGroups lists the flags that have a heading of their own. A group applies to the commands that have
// its first flag, because a name such as --limit means something else in others.
var flagGroups = []struct {
	title string
	names []string
}{
	{"If the key is held:", []string{"try", "wait", "candidate", "max-queue", "quiet", "conflict-exit-code"}},
	{"Several keys or holders:", []string{"and", "shared", "limit", "any", "or", "take"}},
	{"Connection:", []string{
		"envfile", "addr", "access-token-file", "tls", "ca", "cert", "key", "server-name", "unavailable-after", "verbose",
		"address", "config", "adapter",
	}},
}

// flagSections returns the flags without a group, and then the groups.
func flagSections(cmd *cobra.Command) []string {
	flags := cmd.Flags()
	var grouped, sections []string
	for _, group := range flagGroups {
		if flags.Lookup(group.names[0]) != nil {
			grouped = append(grouped, group.names...)
			sections = append(sections, section(group.title, usages(flags, group.names)))
		}
	}

	var others []string
	flags.VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(grouped, flag.Name) {
			others = append(others, flag.Name)
		}
	})
	return slices.Insert(sections, 0, section("Flags:", usages(flags, others)))
}

// usages describes the named flags, and skips a name that the set lacks.
func usages(flags *pflag.FlagSet, names []string) string {
	var chosen pflag.FlagSet
	for _, name := range names {
		if flag := flags.Lookup(name); flag != nil {
			chosen.AddFlag(flag)
		}
	}
	return chosen.FlagUsagesWrapped(Width)
}
