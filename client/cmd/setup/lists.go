package setup

import (
	"fmt"
	"regexp"
)

// The lines that list the nodes for clients, for the operator and for Prometheus begin like this.
const (
	addressesStart = "LOCK_ADDR="
	pagesStart     = "LOCK_STATUS_URL="
	targetsStart   = "- targets: ["
)

func (c *cluster) addressesLine() string { return addressesStart + join(c.nodes, node.address, ",") }

func (c *cluster) pagesLine() string { return pagesStart + join(c.nodes, node.url, ",") }

func (c *cluster) targetsLine() string {
	return targetsStart + `"` + join(c.nodes, node.page, `", "`) + `"]`
}

// updateLists rewrites those lines in the files that are still in the folder.
func (c *cluster) updateLists() error {
	for _, list := range []struct {
		files, start, line string
		// optional is set for the lines that release 0.4 did not write.
		optional bool
	}{
		{team{name: "*"}.envFile(), addressesStart, c.addressesLine(), false},
		{team{name: "*"}.envFile(), pagesStart, c.pagesLine(), true},
		{operatorEnvFile, addressesStart, c.addressesLine(), true},
		{operatorEnvFile, pagesStart, c.pagesLine(), false},
		{targetsFile, targetsStart, c.targetsLine(), false},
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
	return nil
}
