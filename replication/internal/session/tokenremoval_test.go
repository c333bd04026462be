package session_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestRemovedAccessTokenIsNamedOnAnOpenConnection(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.OfficeRules())
	worker, err := client.New([]string{h.Listen()}, client.WithAccessToken(hosttest.BackupToken))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = worker.Close(context.Background()) }()

	if _, err := worker.Acquire(t.Context(), "other"); err == nil || !strings.Contains(err.Error(), "prefix") || strings.Contains(err.Error(), "token") {
		t.Errorf("with a valid token: got %v, want advice on the prefix alone", err)
	}
	h.ConnectAs("backup").Acquire("3600", "backup/held")
	waited := make(chan error)
	go func() {
		_, err := worker.Acquire(t.Context(), "backup/held")
		waited <- err
	}()
	h.AwaitWaiters(1)

	h.Options.Access = access.NewRules(nil, []access.Client{hosttest.Team("janitor")})
	h.Reload()
	waitErr := <-waited
	_, acquireErr := worker.Acquire(t.Context(), "backup/db")
	_, poolErr := worker.AcquireAny(t.Context(), []string{"backup/1", "backup/2"})
	for _, err := range []error{waitErr, acquireErr, poolErr} {
		if !errors.Is(err, client.CodeDenied) || !strings.Contains(err.Error(), "access token is unknown") || strings.Contains(err.Error(), "prefix") || strings.Contains(err.Error(), "member") {
			t.Errorf("got %v, want a denial that names the access token alone", err)
		}
	}
	if _, err := worker.TryAcquire(t.Context(), "backup/db"); !errors.Is(err, client.CodeDenied) || !strings.Contains(err.Error(), "access token") {
		t.Errorf("a try: got %v, want a denial that names the access token", err)
	}

	reasons := make(map[string]replication.DenialReason)
	for _, d := range h.Node.Denials() {
		reasons[d.Key] = d.Reason
	}
	if reasons["other"] != replication.DeniedRight || reasons["backup/held"] != replication.DeniedToken || reasons["backup/db"] != replication.DeniedToken {
		t.Errorf("got the reasons %v, want the access token for both keys under backup/", reasons)
	}
}
