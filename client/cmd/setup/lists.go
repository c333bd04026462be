package setup

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The lines that list the nodes for clients and for the operator begin like this.
const (
	addressesStart = "LOCK_ADDR="
	pagesStart     = "LOCK_STATUS_URL="
)

func (c *cluster) addressesLine() string { return addressesStart + join(c.nodes, node.address, ",") }

func (c *cluster) pagesLine() string { return pagesStart + join(c.nodes, node.url, ",") }

func (c *cluster) targetsList() string { return `["` + join(c.nodes, node.page, `", "`) + `"]` }

func (c *cluster) targetsLine() string { return "- targets: " + c.targetsList() }

// updateLists rewrites those lines in the files that are still in the folder. removed has the nodes
// that the command has taken out of the cluster.
func (c *cluster) updateLists(removed ...node) error {
	for _, list := range []struct {
		files, start, line string
		// optional is set for the lines that release 0.4 did not write.
		optional bool
	}{
		{team{name: "*"}.envFile(), addressesStart, c.addressesLine(), false},
		{team{name: "*"}.envFile(), pagesStart, c.pagesLine(), true},
		{operatorEnvFile, addressesStart, c.addressesLine(), true},
		{operatorEnvFile, pagesStart, c.pagesLine(), false},
	} {
		old := regexp.MustCompile(regexp.QuoteMeta(list.start) + `[^\r\n]*`)
		for _, name := range c.glob(list.files) {
			text, err := c.read(name)
			if err != nil {
				return err
			}
			if !list.optional && !old.MatchString(text) {
				return fmt.Errorf("%s has no line with %q that lists the nodes; restore that line, or move the file away", c.path(name), list.start)
			}
			c.write(name, old.ReplaceAllLiteralString(text, list.line))
		}
	}
	return c.updateTargets(slices.Concat(c.nodes, removed))
}

// targetsOrComment matches a YAML comment, or the key "targets". Its group is the key's list, if that
// ends on the same line. Brackets in quotes belong to an IPv6 address.
const targetsOrComment = `#.*|\btargets["']?[ \t]*:[ \t]*(\[(?:"[^"\n]*"|'[^'\n]*'|[^\[\]"'#\n])*\])?`

// listedTarget matches an entry of such a list, with its quotes.
const listedTarget = `"[^"]*"|'[^']*'|[^\s,\[\]]+`

// updateTargets replaces the list in Prometheus's file, if that is still in the folder, and keeps all
// other text. It refuses several lists, because only the operator knows to which one a node belongs.
// It also refuses a target that is not among the known nodes, because Prometheus would stop scraping it.
func (c *cluster) updateTargets(known []node) error {
	if !c.has(targetsFile) {
		return nil
	}
	text, err := c.read(targetsFile)
	if err != nil {
		return err
	}

	matches := regexp.MustCompile(targetsOrComment).FindAllStringSubmatchIndex(text, -1)
	keys := slices.DeleteFunc(matches, func(match []int) bool { return text[match[0]] == '#' })
	refuse := func(fault string) error {
		return fmt.Errorf("%s %s, so nothing was written; list all nodes and nothing else on one line like '%s', or move the file away while you run this, and edit it yourself",
			c.path(targetsFile), fault, c.targetsLine())
	}
	if len(keys) != 1 {
		return refuse(fmt.Sprintf("has %d lists of targets", len(keys)))
	}
	start, end := keys[0][2], keys[0][3]
	if start < 0 {
		return refuse("does not have its whole list in brackets on the line with 'targets:'")
	}
	for _, target := range regexp.MustCompile(listedTarget).FindAllString(text[start:end], -1) {
		target = strings.Trim(target, `"'`)
		if !slices.ContainsFunc(known, func(n node) bool { return strings.EqualFold(n.page(), target) }) {
			return refuse(fmt.Sprintf("lists %q, which is no node's status page", target))
		}
	}

	c.write(targetsFile, text[:start]+c.targetsList()+text[end:])
	return nil
}
