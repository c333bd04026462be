package cli

import (
	"testing"

	"github.com/caddylock/caddylock/test/doctable"
)

//go:generate go test -run TestManualHasTheExitCodes -write-tables
func TestManualHasTheExitCodes(t *testing.T) {
	doctable.Check(t, "../../../docs/reference/command.md", "exit codes", append([][]string{{"code", "meaning"}}, exitCodes...))
}
