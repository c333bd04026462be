package fence

import (
	"bufio"
	"bytes"
	"maps"
	"net"
	"net/http"
)

// maxBuffered is the body size, in bytes, above which a response is streamed.
const maxBuffered = 64 << 10

// bufferedResponse delays a response until the guard has returned, so that a write is not reported
// as successful if the guard then fails. A flushed or long response is streamed without a
// Content-Length, so that the caller can detect an abort.
type bufferedResponse struct {
	http.ResponseWriter
	request *http.Request
	// status is 0 until the handler sets a status or writes.
	status int
	// header is a copy of the header at that moment. Fields set later can only be trailers.
	header http.Header
	body   bytes.Buffer
	// sent reports whether the header and the buffered body have gone to the ResponseWriter.
	sent bool
}

// WriteHeader implements [http.ResponseWriter].
func (r *bufferedResponse) WriteHeader(status int) {
	switch {
	case r.sent || status >= 100 && status < 200 && status != http.StatusSwitchingProtocols:
		r.ResponseWriter.WriteHeader(status)
	case r.status == 0:
		r.status, r.header = status, r.Header().Clone()
	}
}

// defaultStatus sets 200 OK unless the handler has set a status.
func (r *bufferedResponse) defaultStatus() {
	if r.status == 0 && !r.sent {
		r.WriteHeader(http.StatusOK)
	}
}

// Write implements [http.ResponseWriter].
func (r *bufferedResponse) Write(p []byte) (int, error) {
	r.defaultStatus()
	switch {
	case r.sent:
		return r.ResponseWriter.Write(p)
	case !mayHaveBody(r.status):
		return 0, http.ErrBodyNotAllowed
	case r.body.Len()+len(p) > maxBuffered && r.canStream():
		if err := r.startStreaming(); err != nil {
			return 0, err
		}
		return r.ResponseWriter.Write(p)
	}
	return r.body.Write(p)
}

// Flush implements [http.Flusher].
func (r *bufferedResponse) Flush() { _ = r.FlushError() }

// FlushError implements flushing for [http.ResponseController]. It does nothing if the response
// cannot be streamed.
func (r *bufferedResponse) FlushError() error {
	r.defaultStatus()
	if !r.canStream() {
		return nil
	}
	if err := r.startStreaming(); err != nil {
		return err
	}
	return http.NewResponseController(r.ResponseWriter).Flush()
}

// Hijack implements [http.Hijacker]. The handler then writes the response itself.
func (r *bufferedResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(r.ResponseWriter).Hijack()
	r.sent = r.sent || err == nil
	return conn, buffered, err
}

// Unwrap lets an [http.ResponseController] set the deadlines of the connection.
func (r *bufferedResponse) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// canStream reports whether the caller can distinguish an aborted response of unknown length from a
// complete one. HTTP/1.0 ends both by closing the connection.
func (r *bufferedResponse) canStream() bool {
	return r.request.ProtoAtLeast(1, 1) && r.request.Method != http.MethodHead && mayHaveBody(r.status)
}

func mayHaveBody(status int) bool {
	return status >= 200 && status != http.StatusNoContent && status != http.StatusNotModified
}

// startStreaming sends the buffered part as the start of a response of unknown length.
func (r *bufferedResponse) startStreaming() error {
	if r.sent {
		return nil
	}
	r.header.Del("Content-Length")
	return r.send()
}

// send writes the buffered response. If the handler wrote nothing, it leaves the default response
// to net/http.
func (r *bufferedResponse) send() error {
	if r.sent || r.status == 0 {
		return nil
	}
	r.sent = true
	header := r.Header()
	trailers := header.Clone()
	replaceHeader(header, r.header)
	r.ResponseWriter.WriteHeader(r.status)
	replaceHeader(header, trailers)
	_, err := r.body.WriteTo(r.ResponseWriter)
	return err
}

func replaceHeader(dst, src http.Header) {
	clear(dst)
	maps.Copy(dst, src)
}
