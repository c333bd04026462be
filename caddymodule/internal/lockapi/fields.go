package lockapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"unicode/utf8"
)

// maxBodyBytes has room for all parameters, with every byte of the longest key escaped.
const maxBodyBytes = 16 << 10

// setter receives one parameter of a request as text.
type setter func(name, value string) error

// readFields passes the parameters in the query and in the body to set.
func readFields(r *http.Request, set setter) error {
	if err := readForm(r.URL.RawQuery, set); err != nil || r.ContentLength == 0 {
		return err
	}
	// An HTTP/1.1 server notices a hang-up only after the body has been read to its end.
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBodyBytes+1))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge || len(body) > maxBodyBytes {
		return newProblem(http.StatusRequestEntityTooLarge, codeMalformed, "the body is too large; send only parameters, in at most %d bytes", maxBodyBytes)
	}
	if err != nil {
		return invalid(codeMalformed, "reading the body: %v", err)
	}
	return readBody(r.Header.Get("Content-Type"), body, set)
}

// readBody recognizes JSON whatever its content type, because curl -d calls everything a form.
func readBody(contentType string, body []byte, set setter) error {
	mediaType, options, _ := mime.ParseMediaType(contentType)
	text := bytes.TrimSpace(bytes.TrimPrefix(body, []byte("\ufeff")))
	switch {
	case len(text) == 0:
		return nil
	case text[0] == '{', strings.HasSuffix(mediaType, "json"):
		return readJSON(text, set)
	case mediaType == "multipart/form-data":
		return readMultipart(multipart.NewReader(bytes.NewReader(body), options["boundary"]), set)
	case mediaType == "", mediaType == "application/x-www-form-urlencoded", mediaType == "text/plain":
		return readForm(strings.TrimRight(string(body), "\r\n"), set)
	}
	return newProblem(http.StatusUnsupportedMediaType, codeMalformed, "the body has the type %.60q; send JSON or a form", mediaType)
}

// readForm reads a query or a form. Unlike [url.ParseQuery], it tells "shared" from "shared=", which
// an unset variable leaves behind.
func readForm(form string, set setter) error {
	for pair := range strings.SplitSeq(form, "&") {
		if pair == "" {
			continue
		}
		if pair == "shared" {
			pair = "shared=true"
		}
		name, value, _ := strings.Cut(pair, "=")
		name, nameErr := url.QueryUnescape(name)
		value, valueErr := url.QueryUnescape(value)
		if nameErr != nil || valueErr != nil {
			return invalid(codeMalformed, "the parameter %.60q has a bad escape; write %%25 for a percent sign", name)
		}
		if err := set(name, value); err != nil {
			return err
		}
	}
	return nil
}

func readMultipart(form *multipart.Reader, set setter) error {
	for {
		part, err := form.NextPart()
		if err == io.EOF {
			return nil
		}
		var value []byte
		if err == nil {
			value, err = io.ReadAll(part)
		}
		if err != nil {
			return invalid(codeMalformed, "the body is not a valid multipart form: %.100v", err)
		}
		if err := set(part.FormName(), string(value)); err != nil {
			return err
		}
	}
}

// readJSON reads an object. It keeps the digits of numbers, sees repeated names, and skips nulls.
func readJSON(body []byte, set setter) error {
	if err := json.Unmarshal(body, new(json.RawMessage)); err != nil {
		return invalid(codeMalformed, "the body is not valid JSON: %v", err)
	}
	if !isUnicode(body) {
		return invalid(codeMalformed, "the body is not valid Unicode; percent-encode such a key in the URL")
	}
	if body[0] != '{' {
		return invalid(codeMalformed, `the body is not a JSON object; send one such as {"lease": "30s"}`)
	}
	// The body is valid, so decoding cannot fail.
	object := json.NewDecoder(bytes.NewReader(body))
	for _, _ = object.Token(); object.More(); {
		token, _ := object.Token()
		name, _ := token.(string)
		var raw json.RawMessage
		_ = object.Decode(&raw)
		if name == anyParameter && raw[0] == '[' {
			if err := readMembers(raw, set); err != nil {
				return err
			}
			continue
		}

		value := string(raw)
		switch raw[0] {
		case 'n':
			continue
		case '{', '[':
			return invalid(codeMalformed, "%.60q is an object or an array; write a string", name)
		case 't', 'f':
			if name == "key" || name == "name" || name == anyParameter { // A function that fails in PHP returns false.
				return invalid(codeMalformed, "%s is %s; write a string", name, raw)
			}
		case '"':
			_ = json.Unmarshal(raw, &value)
		}
		if err := set(name, value); err != nil {
			return err
		}
	}
	return nil
}

// jsonEscape matches each escape in JSON. Its group is half a surrogate pair on its own.
var jsonEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f])|\\.`)

// isUnicode reports whether JSON decodes without replacement characters, which would change a key.
func isUnicode(body []byte) bool {
	for _, escape := range jsonEscape.FindAllSubmatch(body, -1) {
		if escape[1] != nil {
			return false
		}
	}
	return utf8.Valid(body)
}
