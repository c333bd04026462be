package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// askTimeout is how long a request waits for another node.
const askTimeout = 2 * time.Second

// question is a GET request that one node passes to another. It carries the operator's rights, because
// only the first node has seen the credentials. Its JSON and the answer's are part of the peer protocol.
type question struct {
	Path     string         `json:"path"`
	Query    string         `json:"query"`
	Grants   []access.Grant `json:"grants"`
	Denials  []access.Grant `json:"denials,omitempty"`
	ReadOnly bool           `json:"read_only,omitempty"`
	IsClient bool           `json:"is_client,omitempty"`
	Name     string         `json:"name,omitempty"`
}

// answer has a Body if its Status is 200, and otherwise an Error.
type answer struct {
	Status int             `json:"status"`
	Body   json.RawMessage `json:"body,omitempty"`
	Error  string          `json:"error,omitempty"`
}

// askingNode is a [Node] that can reach its peers.
type askingNode interface {
	Ask(ctx context.Context, peer string, question []byte) ([]byte, error)
}

var _ askingNode = (*replication.Node)(nil)

var (
	errNotLinked = errors.New("the node is not linked")
	errTooOld    = errors.New("the node does not understand the question")
)

// ask passes r to a peer, and decodes the response. The peer's own error is an [*Error]. It does not dial
// a peer without a link, so that a dead one does not make every request wait.
func (v *view) ask(r *http.Request, peer *replication.Peer, into any) error {
	node, ok := v.node.(askingNode)
	if !ok || !peer.Linked {
		return errNotLinked
	}

	ctx, cancel := context.WithTimeout(r.Context(), askTimeout)
	defer cancel()
	q, _ := json.Marshal(question{r.URL.EscapedPath(), r.URL.RawQuery, v.operator.Grants, v.operator.Denials, v.readOnly, v.operator.IsClient, v.operator.Name}) // Its fields cannot fail.
	text, err := node.Ask(ctx, peer.Address, q)
	if err != nil {
		return err
	}

	var a answer
	switch {
	case json.Unmarshal(text, &a) != nil, a.Status == http.StatusBadRequest:
		return errTooOld
	case a.Status != http.StatusOK:
		return &Error{a.Status, errors.New(a.Error)}
	}
	return json.Unmarshal(a.Body, into)
}

// Answer is the [replication.Answerer] that lets the handlers of other nodes include this node in their
// responses. It only reads.
func Answer(ctx context.Context, n *replication.Node, question []byte) []byte {
	body, err := answerQuestion(ctx, n, question)

	a := answer{Status: http.StatusOK, Body: body}
	if failure, ok := errors.AsType[*Error](err); ok {
		a = answer{Status: failure.Status, Error: failure.Error()}
	} else if err != nil {
		a = answer{Status: http.StatusBadRequest, Error: err.Error()}
	}

	text, _ := json.Marshal(a) // The body is valid JSON.
	return text
}

func answerQuestion(ctx context.Context, n Node, text []byte) (body []byte, err error) {
	defer func() { // As in an HTTP server, a fault in a route must not end the process.
		if fault := recover(); fault != nil {
			err = errorf(http.StatusInternalServerError, "answering a peer: %v", fault)
		}
	}()

	var q question
	if err := json.Unmarshal(text, &q); err != nil {
		return nil, err
	}
	path, err := url.PathUnescape(q.Path)
	serve := clusterRoute(q.Path)
	if err != nil || serve == nil {
		return nil, fmt.Errorf("this node does not answer %q for its peers", q.Path)
	}

	if path == "/pools" {
		if !poolAnswers.take(ctx) {
			return nil, errorf(http.StatusTooManyRequests, "the asking node gave up while other lists of pools were built")
		}
		defer poolAnswers.release()
	}

	operator := &access.Operator{Client: access.Client{Name: q.Name, Grants: q.Grants, Denials: q.Denials}, IsClient: q.IsClient}
	r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: path, RawQuery: q.Query}}
	var response bodyWriter
	err = serve(&view{node: n, operator: operator, readOnly: q.ReadOnly, local: true, forPeer: true}, &response, r.WithContext(ctx))
	return response.body, err
}

// bodyWriter is an [http.ResponseWriter] that keeps only the body.
type bodyWriter struct{ body []byte }

func (*bodyWriter) Header() http.Header { return http.Header{} }

func (*bodyWriter) WriteHeader(int) {}

func (w *bodyWriter) Write(data []byte) (int, error) {
	w.body = append(w.body, data...)
	return len(data), nil
}
