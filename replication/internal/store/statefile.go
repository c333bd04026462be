package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// A state file has this layout:
//
//	magic | generation | written (Unix ms) | records … | 0 | SHA-256 of all before
//
// The numbers are varints. The records are the snapshot records of package oplog. Every version of
// the file must stay readable. Version 1 has no shared holders or waiters.
const (
	magicPrefix  = "caddylock state "
	magic        = magicPrefix + "2\n"
	magic1       = magicPrefix + "1\n"
	endOfRecords = 0
)

// Errors of Decode.
var (
	ErrBadState   = errors.New("invalid state file")
	ErrLaterState = fmt.Errorf("%w: a later release wrote it", ErrBadState)
)

// State is a decoded state file.
//
// The state file counts only while the manifest names it, because a power loss can bring a deleted one back.
// It has a checksum, and one from a later release is set aside like a damaged one.
type State struct {
	Generation uint64
	Written    time.Time
	Held       []lockcore.Held
	Waiting    []lockcore.Waiting
	// FromJournal reports whether the state comes from a journal instead. Generation and Index are
	// then its position in the replication log.
	FromJournal bool
	Index       uint64

	// writtenAt is Written on the boot clock. Only a journal has it.
	writtenAt bootTime
	// downtime is the age of the state at the instant readAt.
	downtime time.Duration
	readAt   lockcore.Instant
}

// Encoder builds a state file.
type Encoder struct {
	buf           []byte
	generation    uint64
	held, waiting int
	// longest is the longest lease.
	longest time.Duration
}

// NewEncoder begins a file.
func NewEncoder(generation uint64, now time.Time) *Encoder {
	written := uint64(max(0, writtenMillis(now)))
	return &Encoder{generation: generation, buf: binary.AppendUvarint(binary.AppendUvarint([]byte(magic), generation), written)}
}

// writtenMillis rounds up, so that no lease ends before its holder expects it.
func writtenMillis(now time.Time) int64 { return now.Add(time.Millisecond - 1).UnixMilli() }

// AddHeld adds a lock.
func (e *Encoder) AddHeld(h *lockcore.Held) {
	e.held++
	e.longest = max(e.longest, h.Lease)
	e.buf = oplog.AppendHeld(e.buf, h)
}

// AddWaiting adds a waiter, if its client can resend the acquire.
func (e *Encoder) AddWaiting(w *lockcore.Waiting) {
	if w.Survives() {
		e.waiting++
		e.buf = oplog.AppendWaiting(e.buf, w)
	}
}

// Finish returns the file.
func (e *Encoder) Finish() []byte {
	e.buf = append(e.buf, endOfRecords)
	sum := sha256.Sum256(e.buf)
	return append(e.buf, sum[:]...)
}

// Decode reads a whole state file. The keys in the result point into it.
func Decode(file []byte) (*State, error) {
	body, err := verify(file)
	if err != nil {
		return nil, err
	}
	generation, n := binary.Uvarint(body)
	written, m := binary.Uvarint(body[max(n, 0):])
	if n <= 0 || m <= 0 || written > math.MaxInt64 {
		return nil, fmt.Errorf("%w: the header is truncated or out of range", ErrBadState)
	}
	records, ok := bytes.CutSuffix(body[n+m:], []byte{endOfRecords})
	if !ok {
		return nil, fmt.Errorf("%w: the end marker is missing", ErrBadState)
	}
	s := &State{Generation: generation, Written: time.UnixMilli(int64(written))}
	if err := s.readRecords(records); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadState, err)
	}
	return s, nil
}

// generationOf returns the generation of a file whose checksum matches.
func generationOf(file []byte) (uint64, error) {
	body, err := verify(file)
	generation, _ := binary.Uvarint(body)
	if err == nil && (generation == 0 || generation > oplog.MaxGeneration) {
		err = fmt.Errorf("%w: %d is not a valid generation", ErrBadState, generation)
	}
	return generation, err
}

// verify checks the version and the checksum, and returns the bytes between them.
func verify(file []byte) (body []byte, err error) {
	if !bytes.HasPrefix(file, []byte(magic)) && !bytes.HasPrefix(file, []byte(magic1)) {
		var version int
		if _, err := fmt.Sscanf(string(file[:min(len(file), 2*len(magic))]), magicPrefix+"%d\n", &version); err == nil && version > 2 {
			return nil, ErrLaterState
		}
		return nil, ErrBadState
	}
	end := len(file) - sha256.Size
	if end < len(magic) || sha256.Sum256(file[:end]) != [sha256.Size]byte(file[end:]) {
		return nil, fmt.Errorf("%w: the checksum does not match", ErrBadState)
	}
	return file[len(magic):end], nil
}

// readRecords counts the locks first, because a growing slice would need twice the memory.
func (s *State) readRecords(records []byte) error {
	var owners oplog.Owners
	held := 0
	err := oplog.ReadRecords(records, &owners,
		func(*lockcore.Held) error { held++; return nil },
		func(w *lockcore.Waiting) error { s.Waiting = append(s.Waiting, *w); return nil })
	if err != nil {
		return err
	}
	s.Held = slices.Grow(s.Held, held)
	return oplog.ReadRecords(records, &owners,
		func(h *lockcore.Held) error { s.Held = append(s.Held, *h); return nil },
		func(*lockcore.Waiting) error { return nil })
}
