package lockapi

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
)

func TestRemovedWaiterGets403WithTheCauseAndLeavesAnAuditLine(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k?name=repair")
		answered, _ := s.start("POST /k?wait=1m")
		s.wantState(1, 1)

		_, queue, _ := s.node.Lock("k")
		if _, err := s.node.RemoveWaiter("k", queue[0].ID, replication.Requester{User: "olga"}); err != nil {
			s.Fatal(err)
		}
		if got := <-answered; got.ResponseRecorder.Code != 403 || !strings.Contains(got.Detail, "operator has removed") {
			s.Errorf("got %s, want 403 with the cause", got.Body)
		}
		s.wantState(1, 0)

		if err := s.node.AwaitAudit(s.Context()); err != nil {
			s.Fatal(err)
		}
		lines := s.trail.FilterMessage("waiter-removed").All()
		if len(lines) != 1 || lines[0].ContextMap()["by_user"] != "olga" || lines[0].ContextMap()["blocked_by"] != `held by "repair" for 0s` {
			s.Errorf("got %v, want one line with the operator and the blocker", lines)
		}
	})
}
