package wire

import "testing"

func TestUnknownFactsInARequestAreSkipped(t *testing.T) {
	t.Parallel()
	for line, plain := range map[string]string{
		"A+colour=red 30 try k":     "A 30 try k",
		"A#7+a+b-2=x=y+c= 30 0 a+b": "A#7 30 0 a+b",
		"Q+final +final":            "Q +final",
		"P#1+a\r":                   "P#1",
		"K#7+a+final+b 9 30 k":      "K#7+final 9 30 k",
		"R+final 9 k":               "R+final 9 k",
		"K+extend 9 30 k":           "K+extend 9 30 k",
		"K#1+raise=8 9 30 k":        "K#1+raise=8 9 30 k",
		"K+raise=* 9 30 k":          "K+raise=* 9 30 k",
		"R+raise=8 9 k":             "R 9 k",
		"K#1+a+rank=9 0 who k":      "K#1+rank=9 0 who k",
		"K+rank=0 0 who/2 k":        "K+rank=0 0 who/2 k",
		"K+rank=x 9 30 k":           "K 9 30 k",
		"R+extend 9 k":              "R 9 k",
		"R+finally 9 k":             "R 9 k",
		"K+a 0 can facts wings":     "K 0 can facts wings",
	} {
		expectLine(t, request(mustParse(t, line)), plain+"\n")
		if difference := compareWithReference(line); difference != "" {
			t.Error(difference)
		}
		if match, _ := Recognize([]byte(line)); !match {
			t.Errorf("%q is not recognized as a request", line)
		}
	}
}

func TestMisspelledFactsAreMalformed(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"Q+ k", "Q+a+ k", "Q+=1 k", "Q+A k", "Q+a#1 k", "Q#1+a=\x00 k", "Q+a=é k"} {
		if err := ParseRequest([]byte(line), new(Request)); err != wantFact {
			t.Errorf("%q: got %v, want %v", line, err, wantFact)
		}
	}
}

func TestUnknownFactsInAReplyAreSkipped(t *testing.T) {
	t.Parallel()
	expectLine(t, reply(mustParseReply(t, "A#7+colour=red 9 k")), "A#7 9 k\n")
}

func TestOnlyTheReplyFNamesAbilities(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{
		"F#1 wings final": true, "F finally": false, "E K bad-lease final": false, "E malformed final": false,
	} {
		if r := mustParseReply(t, line); r.Can(AbilityFinal) != want {
			t.Errorf("%q: Can = %t, want %t", line, !want, want)
		}
	}
}

func TestInvalidRankIsMalformedInARequestAndSkippedInAReply(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"", "x", "01", "-1", "1x", "18446744073709551616"} {
		if err := ParseRequest([]byte("K+rank="+value+" 0 who k"), new(Request)); err != wantRank {
			t.Errorf("%q: got %v, want %v", value, err, wantRank)
		}
		expectLine(t, reply(mustParseReply(t, "W+rank="+value+" 7 1 0 - k")), "W 7 1 0 - k\n")
	}
	for _, line := range []string{"W+rank=0 0 0 0 - k", "W#1+left=2+rank=3 7 4 0 - k"} {
		expectLine(t, reply(mustParseReply(t, line)), line+"\n")
	}
}
