//go:build unix

package main

import (
	"fmt"
	"io"
)

// score counts the outcomes of one package's mutants.
type score struct {
	out io.Writer

	total, killed, equivalent, survived, notViable int
}

// add counts an outcome, and prints it if it needs attention.
func (s *score) add(m mutant) {
	switch {
	case m.status == "NOT VIABLE":
		s.notViable++
	case m.status == "KILLED":
		s.killed++
		if m.equivalent {
			_, _ = fmt.Fprintf(s.out, "listed as equivalent, but killed: %s\n", m)
		}
	case m.equivalent:
		s.equivalent++
	default:
		s.survived++
		_, _ = fmt.Fprintf(s.out, "SURVIVED %s\n", m)
	}
}

func (s score) String() string {
	text := fmt.Sprintf("%d mutants: %d killed, %d equivalent, %d do not compile, %d survived",
		s.total, s.killed, s.equivalent, s.notViable, s.survived)
	if rest := s.total - s.killed - s.equivalent - s.notViable - s.survived; rest > 0 {
		text += fmt.Sprintf("; NOT CHECKED: %d, the time limit was reached", rest)
	}
	return text
}
