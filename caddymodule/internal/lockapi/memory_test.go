package lockapi

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
)

func TestFullMemoryRefusesOnlyWaiters(t *testing.T) {
	run(t, nil, func(s *server) {
		const wait = "POST /k?wait=forever"
		// There is room for one waiter, and for one try beside it.
		s.handler.Memory = requestmemory.NewBudget(requestmemory.Of(newRequest(s.Context(), wait)) * 5 / 2)
		token := s.want(200, wait).Token
		for range 2 { // The second waiter gets the memory of the first.
			answered, _ := s.start(wait)
			refused := s.wantProblem(429, "too-many-waiters", wait)
			if !strings.Contains(refused.Detail, "memory") || refused.Header().Get("Connection") != "close" {
				s.Errorf("got %s with %v, want the cause and a closed connection", refused.Body, refused.Header())
			}
			s.wantState(1, 1)

			s.want(409, "POST /k")
			s.want(204, "DELETE /free?token="+s.want(200, "POST /free?wait=1m").Token)
			s.want(200, "PATCH /k?lease=30s&token="+token)
			s.want(204, "DELETE /k?token="+token)
			token = (<-answered).Token
		}
		s.want(204, "DELETE /k?token="+token)
	})
}

func TestAcquireBeyondAllMemoryDoesNotReachTheNode(t *testing.T) {
	run(t, nil, func(s *server) {
		token := s.want(200, "POST /k").Token
		s.handler.Memory = requestmemory.NewBudget(1)
		s.want(200, "PATCH /k?lease=30s&token="+token)
		s.want(204, "DELETE /k?token="+token)

		s.wantProblem(429, "too-many-waiters", "POST /k")
		s.wantProblem(429, "too-many-waiters", "POST /k?wait=1m")
		s.wantState(0, 0)
	})
}
