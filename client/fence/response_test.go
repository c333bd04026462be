package fence

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// serve serves next under a guard, over HTTP/1.1 or HTTP/2.
func serve(t *testing.T, guard Guard, http2 bool, next http.HandlerFunc) *httptest.Server {
	t.Helper()
	server := httptest.NewUnstartedServer(Handler(guard, byPath, next))
	server.EnableHTTP2 = http2
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

// startPut sends a request with a token. The caller must close the response body.
func startPut(t *testing.T, server *httptest.Server) (*http.Response, error) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, server.URL+"/a", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	SetHeader(r.Header, 3)
	return server.Client().Do(r)
}

// send sends a request with a token and reads the whole response.
func send(t *testing.T, server *httptest.Server) (*http.Response, string, error) {
	t.Helper()
	response, err := startPut(t, server)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return response, string(body), err
}

// responders holds a handler for each way to write a response.
var responders = map[string]http.HandlerFunc{
	"a short body": func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "done") },
	"no body":      func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
	"nothing":      func(http.ResponseWriter, *http.Request) {},
	"a flushed body of known length": func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "4")
		_, _ = io.WriteString(w, "done")
		w.(http.Flusher).Flush()
	},
	"a flushed status": func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
		w.(http.Flusher).Flush()
	},
	"a long body of known length": func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(3*maxBuffered))
		for range 3 {
			_, _ = io.WriteString(w, strings.Repeat("x", maxBuffered))
		}
	},
}

func TestLateGuardFailureAbortsResponse(t *testing.T) {
	t.Parallel()
	for name, answer := range responders {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/http2=%t", name, http2), func(t *testing.T) {
				t.Parallel()
				server := serve(t, &recordingGuard{err: errors.New("commit failed")}, http2, answer)
				if response, body, err := send(t, server); err == nil {
					t.Errorf("got a complete %s with %d bytes, want an error", response.Status, len(body))
				}
			})
		}
	}
}

func TestHandlerForwardsEveryKindOfResponse(t *testing.T) {
	t.Parallel()
	want := map[string]string{
		"a short body": "200 done", "no body": "204 ", "nothing": "200 ",
		"a flushed body of known length": "200 done", "a flushed status": "204 ",
		"a long body of known length": "200 " + strings.Repeat("x", 3*maxBuffered),
	}
	for name, answer := range responders {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/http2=%t", name, http2), func(t *testing.T) {
				t.Parallel()
				response, body, err := send(t, serve(t, new(Memory), http2, answer))
				if err != nil {
					t.Fatal(err)
				}
				if got := fmt.Sprint(response.StatusCode, " ", body); got != want[name] {
					t.Errorf("got %.20q of %d bytes, want %.20q of %d", got, len(got), want[name], len(want[name]))
				}
			})
		}
	}
}

// An HTTP/1.0 caller cannot distinguish an aborted response from a complete one.
func TestLateGuardFailureSendsNothingOverHTTP10(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(Handler(&recordingGuard{err: errors.New("commit failed")}, byPath, responders["a long body of known length"]))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "PUT /a HTTP/1.0\r\nFencing-Token: 3\r\n\r\n")
	if got, _ := io.ReadAll(conn); len(got) > 0 {
		t.Errorf("got %.40q, want no bytes", got)
	}
}

func TestFlushedDataArrivesWhileHandlerRuns(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	server := serve(t, new(Memory), false, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "first\n")
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Errorf("flushing: %v", err)
		}
		select {
		case <-arrived:
		case <-r.Context().Done():
		}
		_, _ = io.WriteString(w, "second\n")
	})
	response, err := startPut(t, server)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body := bufio.NewReader(response.Body)
	if line, err := body.ReadString('\n'); line != "first\n" {
		t.Fatalf("got %q, %v, want the first line", line, err)
	}
	close(arrived)
	if rest, err := io.ReadAll(body); string(rest) != "second\n" || err != nil {
		t.Errorf("got %q, %v, want the second line", rest, err)
	}
}

func TestHeadersSetAfterTheStatusAreTrailersOnly(t *testing.T) {
	t.Parallel()
	server := serve(t, new(Memory), false, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "Sum")
		w.Header().Set("Early", "1")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, "done")
		w.Header().Set("Late", "1")
		w.Header().Set("Sum", "42")
	})
	response, body, err := send(t, server)
	if err != nil || response.StatusCode != http.StatusCreated || body != "done" {
		t.Fatalf("got %v, %q, %v, want 201 and done", response, body, err)
	}
	if response.Header.Get("Early") != "1" || response.Header.Get("Late") != "" || response.Trailer.Get("Sum") != "42" {
		t.Errorf("got header %v and trailer %v, want Early in the header, Sum in the trailer and no Late", response.Header, response.Trailer)
	}
}

func TestHandlerCanHijackConnection(t *testing.T) {
	t.Parallel()
	server := serve(t, new(Memory), false, func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err != nil {
			t.Errorf("hijacking: %v", err)
			return
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 202 Accepted\r\nContent-Length: 4\r\n\r\ndone")
		_ = conn.Close()
	})
	response, body, err := send(t, server)
	if err != nil || response.StatusCode != http.StatusAccepted || body != "done" {
		t.Errorf("got %v, %q, %v, want 202 and done", response, body, err)
	}
}

// spyWriter records the statuses, flushes and write sizes that reach the server.
type spyWriter struct {
	header http.Header
	calls  []string
	err    error
}

func (w *spyWriter) Header() http.Header    { return w.header }
func (w *spyWriter) WriteHeader(status int) { w.calls = append(w.calls, fmt.Sprint(status)) }
func (w *spyWriter) Flush()                 { w.calls = append(w.calls, "flush") }

func (w *spyWriter) Write(p []byte) (int, error) {
	w.calls = append(w.calls, fmt.Sprint(len(p), "B"))
	return len(p), w.err
}

func (w *spyWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, w.err }

// perform executes one step of a handler: a status, a write such as 4B, a flush or a hijack.
func perform(w http.ResponseWriter, step string) (err error) {
	var n int
	_, _ = fmt.Sscanf(step, "%d", &n)
	switch {
	case step == "flush":
		err = http.NewResponseController(w).Flush()
	case step == "hijack":
		_, _, err = http.NewResponseController(w).Hijack()
	case strings.HasSuffix(step, "B"):
		_, err = w.Write(make([]byte, n))
	default:
		w.WriteHeader(n)
	}
	return err
}

func TestHandlerBuffersFinalStatusAnd64KiB(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		method, steps string
		err           error
		want          string // the bar marks the return of the handler
	}{
		{"PUT", "100 103 201 500 4B", nil, "100 103 | 201 4B"},
		{"PUT", "101 flush", nil, "| 101"},
		{"PUT", "204 4B", nil, "error | 204"},
		{"PUT", "304 4B", nil, "error | 304"},
		{"PUT", "65535B 1B", nil, "| 200 65536B"},
		{"PUT", "65535B 2B 3B", nil, "200 65535B 2B 3B |"},
		{"PUT", "1B flush 2B flush 500", nil, "200 1B flush 2B flush 500 |"},
		{"HEAD", "65537B flush", nil, "| 200 65537B"},
		{"PUT", "1B 65536B", io.ErrClosedPipe, "200 1B error |"},
		{"PUT", "1B flush", io.ErrClosedPipe, "200 1B error |"},
		{"PUT", "201 hijack", nil, "|"},
		{"PUT", "hijack 1B", nil, "1B |"},
		{"PUT", "hijack 201", http.ErrNotSupported, "error | 201"},
	} {
		spy := &spyWriter{header: make(http.Header), err: test.err}
		r := httptest.NewRequest(test.method, "/a", http.NoBody)
		SetHeader(r.Header, 3)
		Handler(newMemory(t), byPath, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			for step := range strings.FieldsSeq(test.steps) {
				if perform(w, step) != nil {
					spy.calls = append(spy.calls, "error")
				}
			}
			spy.calls = append(spy.calls, "|")
		})).ServeHTTP(spy, r)
		if got := strings.Join(spy.calls, " "); got != test.want {
			t.Errorf("%s %s: got %q, want %q", test.method, test.steps, got, test.want)
		}
	}
}
