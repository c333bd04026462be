package wire

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"
)

// MaxNote is the greatest length of a note in bytes. Even if each is escaped, a line has room for a key.
const MaxNote = 512

// The facts that [AbilityDetails] adds, beside the note.
const (
	factLeft     = "left"
	factMaxLease = "max-lease"
	factDoubt    = "doubt"
)

const wantNote Malformed = "expected +note=<text>, one line of up to 512 bytes of UTF-8, percent-encoded"

// CheckNote returns an error unless the text can be the note of an acquire.
func CheckNote(text string) error {
	switch {
	case len(text) > MaxNote:
		return fmt.Errorf("it has %d bytes, and a note can have at most %d", len(text), MaxNote)
	case strings.ContainsAny(text, "\r\n\x00"):
		return errors.New("it has a line break or NUL in it, and a note is one line of text")
	case !utf8.ValidString(text):
		return errors.New("it is not valid UTF-8")
	}
	return nil
}

// Details are the facts of a reply to a client that has named [AbilityDetails].
type Details struct {
	// Note and Left describe the holder that W or B names. Left is its remaining lease, and 0 for a waiter.
	Note string
	Left time.Duration
	// MaxLease in F is the longest lease that the node allows this client.
	MaxLease time.Duration
	// Doubt may be set in an E with [CodeNotReady].
	Doubt Doubt
	// Ranked reports whether W answers [Request.Ranked], which needs no [AbilityDetails]. Rank is then the place
	// of the token among the key's holders, from 1 for the smallest token, or 0 if it does not hold the key.
	Ranked bool
	Rank   uint64
}

// detailFacts has the values of those facts as they were sent.
type detailFacts struct{ note, left, maxLease, doubt, rank []byte }

func (f *detailFacts) parse(fact []byte) {
	switch name, value, _ := bytes.Cut(fact, []byte{'='}); string(name) {
	case AbilityNote:
		f.note = value
	case factLeft:
		f.left = value
	case factMaxLease:
		f.maxLease = value
	case factDoubt:
		f.doubt = value
	case AbilityRank:
		f.rank = value
	}
}

// decode skips invalid values, because a reply is complete without them. It returns nil if nothing remains.
func (f *detailFacts) decode() *Details {
	note, _ := parseNote(f.note)
	d := Details{Note: note, Left: max(0, parseTime(f.left)), MaxLease: max(0, parseTime(f.maxLease))}
	d.Doubt = Doubt(max(0, parseTime(f.doubt)))
	if rank, ok := parseNumber(f.rank); ok {
		d.Ranked, d.Rank = true, rank
	}
	if d == (Details{}) {
		return nil
	}
	return new(d)
}

func parseNote(value []byte) (note string, ok bool) {
	note, err := url.PathUnescape(string(value))
	if err != nil || CheckNote(note) != nil {
		return "", false
	}
	return note, true
}

func appendNote(dst []byte, note string) []byte {
	dst = append(dst, "+"+AbilityNote+"="...)
	for _, b := range []byte(note) {
		if b <= ' ' || b > '~' || b == '%' || b == factMark {
			dst = fmt.Appendf(dst, "%%%02X", b)
		} else {
			dst = append(dst, b)
		}
	}
	return dst
}

func appendDetails(dst []byte, d *Details) []byte {
	if d.Note != "" {
		dst = appendNote(dst, d.Note)
	}
	if d.Left > 0 {
		dst = appendTime(append(dst, "+"+factLeft+"="...), d.Left)
	}
	if d.MaxLease > 0 {
		dst = appendTime(append(dst, "+"+factMaxLease+"="...), d.MaxLease)
	}
	if d.Doubt > 0 {
		dst = appendTime(append(dst, "+"+factDoubt+"="...), time.Duration(d.Doubt))
	}
	if d.Ranked {
		dst = appendRank(dst, d.Rank)
	}
	return dst
}
