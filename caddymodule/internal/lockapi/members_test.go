package lockapi

import (
	"strings"
	"testing"
	"time"
)

func TestPoolGrantsOrdinaryLocks(t *testing.T) {
	run(t, nil, func(s *server) {
		first := s.want(200, "POST /?any=g/{0..2}")
		rest := s.want(200, `POST / {"any":["g/0","g/2","g/1"],"take":2}`)
		if first.Key != "g/0" || rest.Key != "g/2" || !strings.Contains(rest.Body.String(), `},{"key":"g/1","token":"`) {
			s.Errorf("got %s and %s, want g/0 and then the others", first.Body, rest.Body)
		}

		s.wantProblem(409, "taken", "POST /?any=g/0&any=g/1&wait=1s")
		s.want(200, "PATCH /g/0?lease=1m&token="+first.Token)
		s.want(204, "DELETE /g/0?token="+first.Token)
	})
}

func TestRepeatedPoolAcquireGetsItsMemberEvenIfAnEarlierOneIsFree(t *testing.T) {
	run(t, nil, func(s *server) {
		other := s.want(200, "POST /k")
		first := s.want(200, "POST /?any={k,l}", retry)
		s.want(204, "DELETE /k?token="+other.Token)

		s.handler = s.newHandler()
		if again := s.want(200, "POST /?any={k,l}", retry); again.Key != "l" || again.Token != first.Token {
			s.Errorf("got %s, want %s", again.Body, first.Body)
		}
		s.wantState(0, 0)
	})
}

func TestOverlappingRepetitionsOfAPoolAcquireShareOneGrant(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /?any={k,l}&take=2&lease=20s")
		first, _ := s.start("POST /?any={k,l}&wait=1m", retry)
		time.Sleep(time.Millisecond)
		second, _ := s.start("POST /?any={k,l}&wait=1m", retry)

		if a, b := <-first, <-second; a.Code != 200 || a.Body.String() != b.Body.String() {
			s.Errorf("got %s and %s, want the same grant", a.Body, b.Body)
		}
		s.want(200, "POST /?any={k,l}&wait=1s")
	})
}

func TestCallerThatHangsUpLeavesItsPool(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k")
		_, hangUp := s.start("POST /?any={k,l}&take=2&wait=1m")
		s.want(409, "POST /?any={k,l}")
		hangUp()
		s.port().Expect("Q {k,l}", "Q 0 0 0 {k,l}")
	})
}

func TestBadPoolIsRejectedWithItsCause(t *testing.T) {
	run(t, nil, func(s *server) {
		for target, want := range map[string]string{
			`/ {"any":[]}`:         "empty list",
			`/ {"any":["a",null]}`: "as a string",
			"/?any=":               "empty key",
			"/?any=a%0Ab":          "line break",
			"/?any=a&any=a":        "listed twice",
			"/?any={a,b}&take=3":   "a pool of 2",
			"/?any={a,b}&take=0":   "from 1",
			"/?any={1..256}&any=a": "at most 256",
			"/k?any=a":             "both a key and any",
			"/k?take=1":            "needs a pool",
		} {
			if a := s.want(400, "POST "+target); !strings.Contains(a.Detail, want) {
				s.Errorf("%s: got %q, want %q", target, a.Detail, want)
			}
		}
	})
}
