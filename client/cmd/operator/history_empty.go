package operator

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// maxSuggested is how many keys an empty answer names.
const maxSuggested = 10

// explainEmpty says why a query may have found nothing. key is empty for all keys.
func (h *history) explainEmpty(ctx context.Context, key string, past *adminapi.History) {
	nothing := "nothing is recorded"
	if key != "" {
		nothing += " for " + cli.QuoteKey(key)
	}
	if h.note != "" {
		nothing += " with " + adminapi.NoteText(h.note) + " in its note"
	}
	if h.since.ago != 0 {
		nothing += " since " + localTime(h.since.time(past.Now))
	}
	if h.until.ago != 0 {
		nothing += " until " + localTime(h.until.end(past.Now))
	}
	h.remark(nothing)
	if h.json {
		return // A program needs no hints, and they can cost the server a search of all keys.
	}

	if h.note != "" {
		h.remark("the search is case-sensitive and takes no pattern or escapes; it finds a wait or hold only after its end")
		return
	}

	if h.isMonitored(ctx, key) {
		h.remark("the key is monitored, so each run is recorded when it ends; 'caddylock status' shows the last one")
		return
	}
	if keys := h.keysBelow(ctx, key); len(keys) > 0 {
		h.remark("these keys begin so: " + strings.Join(keys, ", "))
	}
	h.remark("the history has waits of " + formatDuration(past.LongWait) + " or more, expiries, forced releases, " +
		"holds with --note or --at-least, and refusals with --note")
	h.remark(`to record every run of a key, give its job --monitor, or add "monitor KEY" to the server's configuration`)
}

// isMonitored reports whether the server records every run of a key. It ignores errors, because the result only
// selects a hint.
func (h *history) isMonitored(ctx context.Context, key string) bool {
	var status adminapi.Status
	if key != "" {
		_ = h.admin.get(ctx, "/lock/status", nil, &status)
	}
	return slices.ContainsFunc(status.Monitored, func(job adminapi.MonitoredKey) bool { return job.Raw() == key })
}

// keysBelow returns the other keys with a prefix that have records, or else those that are in use. It
// ignores errors, because the result is only a hint.
func (h *history) keysBelow(ctx context.Context, prefix string) (keys []string) {
	if prefix == "" {
		return nil
	}
	add := func(key string) {
		if key != prefix && strings.HasPrefix(key, prefix) {
			keys = append(keys, cli.QuoteKey(key))
		}
	}

	query := url.Values{"prefix": {prefix}, "limit": {strconv.Itoa(historyPage)}}
	var past adminapi.History
	_ = h.admin.get(ctx, "/lock/history", query, &past)
	for i := range past.Records {
		r := &past.Records[i]
		add(r.Raw())
		if r.IsForPool() {
			add(r.Wants.Raw())
		}
	}
	if keys == nil {
		var inUse adminapi.Page
		_ = h.admin.get(ctx, "/lock/keys", query, &inUse)
		for i := range inUse.Keys {
			add(inUse.Keys[i].Raw())
		}
	}

	slices.Sort(keys)
	keys = slices.Compact(keys)
	if len(keys) > maxSuggested {
		return append(keys[:maxSuggested], "and more")
	}
	return keys
}
