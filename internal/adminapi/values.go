// Package adminapi defines the JSON of the admin API. Package caddymodule/api writes it and the
// caddylock command reads it, so this package imports nothing of the server.
package adminapi

import (
	"math"
	"strconv"
	"time"
	"unicode/utf8"
)

// Seconds is a duration that is encoded in JSON as a number of seconds.
type Seconds time.Duration

// MarshalJSON rounds to milliseconds.
func (s Seconds) MarshalJSON() ([]byte, error) {
	milliseconds := time.Duration(s).Round(time.Millisecond).Milliseconds()
	return strconv.AppendFloat(nil, float64(milliseconds)/1000, 'f', -1, 64), nil
}

// UnmarshalJSON reads a number of seconds.
func (s *Seconds) UnmarshalJSON(text []byte) error {
	number, err := strconv.ParseFloat(string(text), 64)
	*s = Seconds(math.Round(number * float64(time.Second)))
	return err
}

// Key is a lock's key in JSON. A key may contain arbitrary bytes.
type Key struct {
	Text string `json:"key"`
	// Bytes is set if the key is not valid UTF-8, because Text then has replacement characters.
	Bytes []byte `json:"key_bytes,omitempty"`
}

// KeyOf returns the JSON form of key.
func KeyOf(key string) Key {
	if utf8.ValidString(key) {
		return Key{Text: key}
	}
	return Key{Text: key, Bytes: []byte(key)}
}

// Raw returns the exact bytes of the key.
func (k Key) Raw() string {
	if k.Bytes != nil {
		return string(k.Bytes)
	}
	return k.Text
}
