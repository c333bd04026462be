package requestmemory

import "net/http"

const (
	// baseBytes covers the stacks of a request's goroutines, and the buffers of its connection.
	baseBytes = 48 << 10
	// fieldBytes is what a header field takes in its map, besides its text.
	fieldBytes = 96
)

// Of estimates the bytes that a request takes while it waits, without its body.
func Of(r *http.Request) int64 {
	size := baseBytes + 2*len(r.RequestURI) // The URL has a decoded copy.
	for name, values := range r.Header {
		for _, value := range values {
			size += fieldBytes + len(name) + len(value)
		}
	}
	return int64(size)
}

// CloseConnection ends the connection of a request that got [ErrFull], after the answer. With HTTP/1,
// each refused caller would otherwise leave an idle connection, which takes half as much as a waiter.
func CloseConnection(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 {
		w.Header().Set("Connection", "close")
	}
}
