package wire

import "strconv"

// Outcome says how the job under a lock ended. The values from 1 to 255 are the exit code of a job
// that failed, and 0 means that the client did not say. Nodes store these numbers and exchange them.
type Outcome uint16

const (
	// OutcomeOK is a success.
	OutcomeOK Outcome = maxExitCode + 1 + iota
	// OutcomeFailed is a failure without an exit code.
	OutcomeFailed
	_ // Nodes use this number for an expiry.
	// OutcomeUnstarted says that no work has begun under the lock, so its grant is no run of a monitored job.
	// It goes with a release or a declaration. Servers up to 0.7 skip it.
	OutcomeUnstarted
)

const (
	maxExitCode = 255
	unstarted   = "unstarted"
)

// FailedWith returns the outcome of a job that failed with an exit code. It leaves out a code that is
// not between 1 and 255.
func FailedWith(code int) Outcome {
	if code < 1 || code > maxExitCode {
		return OutcomeFailed
	}
	return Outcome(code)
}

// Failed reports whether the job is known to have failed.
func (o Outcome) Failed() bool { return o.Result() == "failed" }

// ExitCode returns the exit code of a failed job, or 0 if there is none.
func (o Outcome) ExitCode() int {
	if o > maxExitCode {
		return 0
	}
	return int(o)
}

// Result returns "ok", "failed", or "" if the client reported neither.
func (o Outcome) Result() string {
	switch o {
	case 0, OutcomeUnstarted:
		return ""
	case OutcomeOK:
		return "ok"
	}
	return "failed"
}

// parseOutcome returns 0 for an unknown value, because a release must not fail over it.
func parseOutcome(value string) Outcome {
	switch value {
	case OutcomeOK.Result():
		return OutcomeOK
	case OutcomeFailed.Result():
		return OutcomeFailed
	case unstarted:
		return OutcomeUnstarted
	}

	code, err := strconv.ParseUint(value, 10, 8)
	if err != nil {
		return 0
	}
	return Outcome(code)
}

func appendOutcome(dst []byte, o Outcome) []byte {
	dst = append(append(dst, factMark), AbilityOutcome+"="...)
	if o == OutcomeUnstarted {
		return append(dst, unstarted...)
	}
	if o.ExitCode() == 0 {
		return append(dst, o.Result()...)
	}
	return strconv.AppendUint(dst, uint64(o), 10)
}
