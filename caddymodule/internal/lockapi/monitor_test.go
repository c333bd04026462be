package lockapi

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/jobs"
)

func TestOnlyAGrantDeclaresAJob(t *testing.T) {
	run(t, nil, func(s *server) {
		if got := s.want(200, "POST /k?monitor=25h").Body.String(); strings.Contains(got, "warning") {
			s.Errorf("got %s, want no warning", got)
		}
		s.want(409, "POST /k?monitor=1h")
		for _, query := range []string{"j?monitor=", "j?monitor=0", "j?monitor=10ms", "j?monitor=daily", "?any=a&any=b&monitor=1h"} {
			s.want(400, "POST /"+query)
		}
		if got := s.node.Stats().Monitored; len(got) != 1 || got[0].Interval != 25*time.Hour || got[0].LastGrant.IsZero() {
			s.Errorf("got %+v, want the first job with its grant", got)
		}
	})
}

func TestJobBeyondTheLimitIsGrantedWithAWarning(t *testing.T) {
	run(t, nil, func(s *server) {
		for i := range jobs.MaxPerIdentity {
			s.want(200, fmt.Sprintf("POST /%d?monitor=1h", i))
		}
		if got := s.want(200, "POST /k?monitor=1h").Body.String(); !strings.Contains(got, "limit of 200 declared jobs") {
			s.Errorf("got %s, want a warning", got)
		}
	})
}
