package lockapi

import (
	"strings"
	"testing"
)

func TestNoteIsInQueriesConflictsAndTheAuditTrail(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k?note=demo+at+5%2B")
		s.want(200, "POST /?any=gpu/0&any=gpu/1&note=repair")
		s.want(200, "POST /plain")
		for request, want := range map[string]string{"GET /k": `"note":"demo at 5+"`, "GET /gpu/0": `"note":"repair"`, "GET /plain": `"held_for":0}`} {
			if got := s.want(200, request).Body.String(); !strings.Contains(got, want) {
				s.Errorf("%s: got %s, want %s in it", request, got, want)
			}
		}
		if got := s.want(409, "POST /k").Detail; !strings.HasSuffix(got, `; note: "demo at 5+"`) {
			s.Errorf("got %q, want the note", got)
		}

		if err := s.node.AwaitAudit(s.Context()); err != nil {
			s.Fatal(err)
		}
		lines := s.trail.FilterMessage("granted").All()
		if lines[0].ContextMap()["note"] != "demo at 5+" || lines[2].ContextMap()["note"] != nil {
			s.Errorf("got %v, want a note only where one was given", lines)
		}
	})
}

func TestInvalidNoteGets400WithItsCause(t *testing.T) {
	run(t, nil, func(s *server) {
		for note, want := range map[string]string{"a%0Ab": "line break", "%FF": "UTF-8", strings.Repeat("a", 513): "at most 512"} {
			if got := s.want(400, "POST /k?note="+note).Detail; !strings.Contains(got, want) {
				s.Errorf("got %q, want %q in it", got, want)
			}
		}
		s.wantState(0, 0)
	})
}
