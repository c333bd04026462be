package api

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// parameters holds a request's query parameters. Each occurs at most once.
type parameters struct{ url.Values }

// parseParameters parses the query and rejects unknown or repeated parameters.
func parseParameters(r *http.Request, known ...string) (parameters, error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return parameters{}, errorf(http.StatusBadRequest, "invalid query: %w; use name=value&name=value, percent-encoded", err)
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case len(known) == 0:
			return parameters{}, errorf(http.StatusBadRequest, "unknown parameter %q; leave it out", name)
		case !slices.Contains(known, name):
			return parameters{}, errorf(http.StatusBadRequest, "unknown parameter %q; choose from %s", name, strings.Join(known, ", "))
		case len(values[name]) > 1:
			return parameters{}, errorf(http.StatusBadRequest, "parameter %s is repeated; pass it once", name)
		}
	}
	return parameters{values}, nil
}

// number parses an integer from 1 to limit. It returns fallback if the parameter is absent.
func (p parameters) number(name string, fallback, limit int) (int, error) {
	text := p.Get(name)
	if text == "" {
		return fallback, nil
	}
	number, err := input.Number(text)
	if err != nil || number < 1 || number > limit {
		return 0, errorf(http.StatusBadRequest, "invalid %s %q; use a number from 1 to %d", name, text, limit)
	}
	return number, nil
}

// after returns the last key or pool of the previous page, or "".
func (p parameters) after() (string, error) {
	last, err := cursor.DecodeString(p.Get("after"))
	if err != nil {
		return "", errorf(http.StatusBadRequest, "invalid after %q; use the value from the previous page", p.Get("after"))
	}
	return string(last), nil
}

// optionalBool returns nil if the parameter is absent.
func (p parameters) optionalBool(name string) (*bool, error) {
	switch text := p.Get(name); text {
	case "":
		return nil, nil
	case "true", "false":
		return new(text == "true"), nil
	default:
		return nil, errorf(http.StatusBadRequest, "invalid %s %q; use true or false, or leave it out", name, text)
	}
}
