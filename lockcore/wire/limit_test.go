package wire

import "testing"

func TestRefusalsOfLimitsAndWho(t *testing.T) {
	t.Parallel()
	for want, lines := range map[Code][]string{
		CodeBadLimit: {
			"A 30/0 0 k", "A 30/x 0 k", "A 30/ 0 k", "A 30/05 0 k", "A 30/-1 0 k", "A 30/5x 0 k", "A 30/2.0 0 k", "A 30/** 0 k", "A 30/5/5 0 k",
			"A 30/1000001 0 k", "A 30/4294967295 0 k", "A 30/4294967298 0 k", "A 30/" + overUint + " 0 k", "A 30/0 never k",
		},
		CodeBadLease: {"A /5 0 k", "A 0/5 0 k", "A x/0 0 k", "A who 0 k", "K 1 30/5 k", "K 1 who k", "K 0 WHO k"},
		CodeBadWait:  {"A 30/5 never k", "A 30 5/5 k"},
		CodeBadKey:   {"A 30/0 0 ", "K 0 who "},
	} {
		for _, line := range lines {
			if err := ParseRequest([]byte(line), new(Request)); err != want {
				t.Errorf("%q: got %v, want %v", line, err, want)
			}
			matchReference(t, line)
		}
	}
}

func TestLimitOfOneIsExclusive(t *testing.T) {
	t.Parallel()
	r := mustParse(t, "A 30/1 0 k")
	if r.Limit != 0 {
		t.Errorf("got the limit %d, want 0", r.Limit)
	}
	r.Limit = 1
	expectLine(t, request(r), "A 30 0 k\n")
}
