package caddymodule

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

func (a *Admin) recoverQuorum(w http.ResponseWriter, r *http.Request) error {
	if err := requirePost(w, r); err != nil {
		return err
	}
	dryRun, err := parseDryRun(r)
	if err != nil {
		return apiError(http.StatusBadRequest, err)
	}
	node, by, err := a.authorize(r, "recover the quorum")
	if err != nil {
		return err
	}
	result, err := node.Recover(replication.RecoveryRequest{DryRun: dryRun, By: by})
	switch {
	case errors.Is(err, replication.ErrCannotRecover):
		return apiError(http.StatusConflict, err)
	case err != nil:
		return apiError(http.StatusInternalServerError, fmt.Errorf("recovering the quorum: %w", err))
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(adminapi.Recovery{
		DryRun: dryRun, Doubt: api.DoubtOf(result.Doubt), Gone: append([]string{}, result.Gone...),
		Held: result.Held, Waiting: result.Waiting, Pending: result.Pending, LastContact: result.LastContact.UTC(),
	})
}

// parseDryRun reads the only parameter of a recovery. It rejects all other input, because a dry run
// that is misspelled or sent in the body must not become a real recovery.
func parseDryRun(r *http.Request) (bool, error) {
	if _, err := io.ReadFull(r.Body, make([]byte, 1)); !errors.Is(err, io.EOF) {
		return false, errors.New("the request has a body; send none, and write ?dry_run=true for a dry run")
	}
	switch r.URL.RawQuery {
	case "dry_run=true":
		return true, nil
	case "dry_run=false", "":
		return false, nil
	}
	return false, fmt.Errorf("the query is %q; write dry_run=true, or leave it out", r.URL.RawQuery)
}
