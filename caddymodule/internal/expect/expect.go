// Package expect lets a handler reject a request that has "Expect: 100-continue".
package expect

import "net/http"

// Decline makes sure that the response does not wait for a body that the caller withholds. Call it
// before you reject a request whose body you may not have read.
//
// Before net/http sends a response on an HTTP/1 connection that it will reuse, it reads the rest of
// the body. It makes an exception for a caller that waits for 100 Continue, but Go 1.26 recognizes
// that caller by the type of the body, and Caddy wraps every body. Both sides would then wait.
func Decline(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 && r.Header.Get("Expect") != "" {
		w.Header().Set("Connection", "close")
	}
}
