// Package jobs has what the server, the Go client, the command and the HTTP API share about declared jobs.
package jobs

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// MaxPerIdentity is how many jobs one identity can have. Each has its own series of metrics.
const MaxPerIdentity = 200

// Patience returns how long a holder waits for the answer to its declaration. The lease is already running,
// and the job matters more than its alert.
func Patience(lease time.Duration) time.Duration { return min(5*time.Second, lease/3) }

// Reason explains why a declaration or a retirement was rejected. It returns "" for a code that needs no
// text of its own.
func Reason(code wire.Code) string { return reasons[code] }

var reasons = map[wire.Code]string{
	wire.CodeTooManyJobs: fmt.Sprintf("this client has reached its limit of %d declared jobs; retire one with 'caddylock unmonitor KEY'", MaxPerIdentity),
	wire.CodeNotDeclared: "no job has declared this key; 'caddylock status --check-jobs' lists the jobs",
	wire.CodeConfigured:  "the server's configuration names this key; ask the operator to delete its monitor line",
	wire.CodeBadKey:      "the key of a job must be UTF-8, and within the server's max_key_bytes",
	wire.CodeDenied:      "the access rules do not let this client acquire the key",
}
