package caddymodule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
)

const (
	// maxHandoffBody limits the request body, in bytes.
	maxHandoffBody = 4096
	// maxFailbackPause limits the parameter "for". To move the active role permanently, operators
	// reorder peers.
	maxFailbackPause = 30 * 24 * time.Hour
)

func (a *Admin) handoff(w http.ResponseWriter, r *http.Request) error {
	return a.moveRole(w, r, adminNode.Handoff)
}

func (a *Admin) drain(w http.ResponseWriter, r *http.Request) error {
	return a.moveRole(w, r, adminNode.Drain)
}

// moveRole serves a handoff or a drain, which have the same parameters and responses.
func (a *Admin) moveRole(w http.ResponseWriter, r *http.Request, move func(adminNode, context.Context, replication.HandoffRequest) (string, error)) error {
	if err := requirePost(w, r); err != nil {
		return err
	}
	request, err := parseHandoff(r)
	if err != nil {
		return apiError(http.StatusBadRequest, err)
	}
	node, by, err := a.authorize(r, "start a handoff")
	if err != nil {
		return err
	}
	request.By = by
	active, err := move(node, r.Context(), request)
	switch {
	case errors.Is(err, replication.ErrNotActive), errors.Is(err, replication.ErrNoSuccessor),
		errors.Is(err, replication.ErrUnderWay), errors.Is(err, replication.ErrHandoffFailed):
		return apiError(http.StatusConflict, err)
	case errors.Is(err, replication.ErrHandoffUnsure):
		return apiError(http.StatusGatewayTimeout, err)
	case err != nil:
		return apiError(http.StatusInternalServerError, fmt.Errorf("handing off: %w", err))
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(map[string]string{"active": active})
}

// parseHandoff reads the parameters of a handoff. The body overrides the query.
func parseHandoff(r *http.Request) (replication.HandoffRequest, error) {
	var params struct {
		To  string `json:"to"`
		For string `json:"for"`
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return replication.HandoffRequest{}, fmt.Errorf("reading the query: %w; write to=ADDRESS&for=DURATION, percent-encoded", err)
	}
	for name, values := range query {
		if name != "to" && name != "for" {
			return replication.HandoffRequest{}, fmt.Errorf("unknown parameter '%s'; use 'to' or 'for'", name)
		}
		if len(values) > 1 {
			return replication.HandoffRequest{}, fmt.Errorf("the parameter %s appears twice; write it once", name)
		}
	}
	params.To, params.For = query.Get("to"), query.Get("for")
	body := json.NewDecoder(io.LimitReader(r.Body, maxHandoffBody))
	body.DisallowUnknownFields()
	if err := body.Decode(&params); err != nil && !errors.Is(err, io.EOF) {
		return replication.HandoffRequest{}, fmt.Errorf(`reading the body: %w; write a JSON object such as {"to": "lock-b.example.com:7301", "for": "30m"}, or send no body`, err)
	}
	if params.To != "" {
		if params.To, err = parseNodeAddress(params.To); err != nil {
			return replication.HandoffRequest{}, fmt.Errorf("to: address %w", err)
		}
	}
	pause, err := parseFailbackPause(params.For)
	return replication.HandoffRequest{To: params.To, Keep: pause}, err
}

func parseFailbackPause(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	pause, err := input.Duration(text)
	if err != nil {
		return 0, fmt.Errorf("for is '%s': %w", text, err)
	}
	if pause < 0 || pause > maxFailbackPause {
		return 0, fmt.Errorf("for is '%s'; write a duration of at most 30d, such as 30m", text)
	}
	return pause, nil
}
