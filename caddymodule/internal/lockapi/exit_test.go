package lockapi

import (
	"context"
	"testing"
	"time"
)

func TestExitEndsWaitersAtOnce(t *testing.T) {
	run(t, nil, func(s *server) {
		exiting, exit := context.WithCancel(s.Context())
		s.handler.Exiting = exiting
		token := s.want(200, "POST /k").Token
		keyed, _ := s.start("POST /k?wait=forever", "Idempotency-Key: 1")
		plain, _ := s.start("POST /k?wait=20m")
		began := time.Now()
		exit()
		for _, a := range []*answer{<-keyed, <-plain, s.want(503, "POST /k?wait=20m")} {
			if a.Code != 503 || a.Header().Get("Retry-After") == "" || time.Since(began) > maxPause {
				s.Errorf("got %d %s after %s, want 503 with Retry-After at once", a.Code, a.Body, time.Since(began))
			}
		}
		s.want(200, "PATCH /k?lease=30s&token="+token)

		old := s.handler
		s.handler = s.newHandler()
		later, hangUp := s.start("POST /k?wait=20m")
		keyed, _ = s.start("POST /k?wait=forever", "Idempotency-Key: 1")
		s.wantState(1, 2)
		s.handler = old
		s.want(204, "DELETE /k?token="+token)
		token = (<-keyed).Token // It has kept its place.
		hangUp()
		<-later
		s.want(204, "DELETE /k?token="+token)
	})
}
