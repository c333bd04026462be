package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestEachRouteAnswersWithItsDeclaredType(t *testing.T) {
	node := testnode.Start(t, nil)
	near, far := nodetest.Pipe()
	go func() { _ = node.Serve(far) }()
	nodetest.NewCaller(t, near).Acquire("600", "k")
	handler := api.New(api.Config{Node: func() (api.Node, error) { return node, nil }})

	for route := range reflect.TypeFor[Routes]().Fields() {
		path := "/" + route.Tag.Get("json")
		if path == "/keys/" {
			path += "?key=k"
		}
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody))

		decoder := json.NewDecoder(response.Body)
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(reflect.New(route.Type).Interface()); err != nil {
			t.Errorf("%s answers %d, and not with a %s: %v", path, response.Code, route.Type, err)
		}
	}
}

func TestDeclarationFollowsTheJSONEncoding(t *testing.T) {
	type Always struct{}
	type Sometimes struct{}
	type Sample struct {
		Always
		*Sometimes
		Token  uint64    `json:"token,string"`
		Lag    *int      `json:"lag"`
		Until  time.Time `json:"until,omitzero"`
		Bytes  []byte    `json:"bytes,omitempty"`
		List   []Always  `json:"list"`
		Parts  []Sample  `json:"parts"`
		Secret bool      `json:"-"`
	}
	const want = `Always & AllOrNone<Sometimes> & {
	"token": string;
	"lag": number | null;
	"until"?: string;
	"bytes"?: string;
	"list": Always[];
	"parts": Sample[];
}`
	if got := (declarations{}).structOf(reflect.TypeFor[Sample]()); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
