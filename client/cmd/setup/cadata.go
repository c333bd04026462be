package setup

import (
	"encoding/base64"
	"path"
	"regexp"
)

const (
	// caDataStart begins the line of client.env that has a copy of the team's ca.pem.
	caDataStart = "LOCK_TLS_CA_DATA="
	// maxCAData is the size of the largest file that is copied, in bytes. A variable has at most 32,767
	// characters on Windows, and one with a system's whole bundle would keep Linux from starting programs.
	maxCAData = 16 << 10
)

var (
	caDataValue = regexp.MustCompile(caDataStart + `[^\r\n]*`)
	// namesTrustFile matches a client.env that still relies on ca.pem, and not on ACME or another file.
	namesTrustFile = regexp.MustCompile(`(?m)^(export )?LOCK_TLS_CA=(.*["'/])?ca\.pem["']?\s*$`)
)

// caDataLine returns the line for a ca.pem. Its value is empty if the file is too large.
func caDataLine(trusted string) string {
	if len(trusted) > maxCAData {
		return caDataStart
	}
	return caDataStart + base64.StdEncoding.EncodeToString([]byte(trusted))
}

// updateCAData copies each team's ca.pem into its client.env, and reports whether it has replaced a copy.
// A client.env of an earlier release gets the line only if add is set.
func (c *cluster) updateCAData(add bool) (replaced bool, err error) {
	for _, name := range c.glob(team{name: "*"}.envFile()) {
		beside := path.Join(path.Dir(name), trustFile)
		if !c.has(beside) {
			continue
		}
		trusted, err := c.read(beside)
		if err != nil {
			return false, err
		}
		old, err := c.read(name)
		if err != nil {
			return false, err
		}

		line := caDataLine(trusted)
		text := caDataValue.ReplaceAllLiteralString(old, line)
		replaced = replaced || text != old
		if add && namesTrustFile.MatchString(text) {
			text = withVariable(caDataStart, line)(text)
		}
		if text != old {
			c.write(name, text)
		}
	}
	return replaced, nil
}
