package lockapi

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"net/http"
	"net/url"
	"path"
)

//go:embed openapi.json
var openAPI []byte

// serveOpenAPI serves the API's description at the only path that names no key. It sets the server
// to that path, because only the request shows where the handler is mounted.
func serveOpenAPI(w http.ResponseWriter, sent *url.URL) error {
	mount, err := json.Marshal(path.Clean("/" + sent.EscapedPath()))
	if err != nil {
		return err
	}
	_ = writeBody(w, http.StatusOK, "application/json", bytes.Replace(openAPI, []byte(`"/locks"`), mount, 1))
	return nil
}
