package wire

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

const (
	// MaxMembers is the most members that a pool can have.
	MaxMembers = 256
	// MaxTake is the most members that one acquire can take. Their tokens must fit one line.
	MaxTake = 128
	// PoolKey is the key of a request that has a list of members. Servers ignore it.
	PoolKey = "-"
)

// Member is one key of a pool, as named by a line of [OpList].
type Member struct {
	Key []byte
	// Limit is as in [Request].
	Limit uint32
	// Excluded reports whether the acquire must not get this member. On the wire its limit is 0.
	Excluded bool
}

// Grant is one member in a reply of [KindMembers].
type Grant struct {
	// Index is the member's place in the request's list, from 0.
	Index int
	Token uint64
}

// CheckPool returns why no server would grant take of the members, or nil. It does not check single keys.
func CheckPool(members []Member, take int) error {
	switch n := len(members); {
	case n == 0:
		return errors.New("the list of keys is empty")
	case n > MaxMembers:
		return fmt.Errorf("the pool has %d members; the limit is %d", n, MaxMembers)
	case take < 1:
		return fmt.Errorf("cannot take %d members; take at least 1", take)
	case take > n:
		return fmt.Errorf("cannot take %d members of a pool of %d", take, n)
	case take > MaxTake:
		return fmt.Errorf("cannot take %d members at once; the limit is %d", take, MaxTake)
	}

	keys := sortedKeys(members)
	for i := 1; i < len(keys); i++ {
		if bytes.Equal(keys[i-1], keys[i]) {
			return fmt.Errorf("the key %.200q is listed twice", keys[i])
		}
	}
	return nil
}

// MembersOf returns the keys as members with one limit.
func MembersOf(keys []string, limit uint32) []Member {
	members := make([]Member, len(keys))
	for i, key := range keys {
		members[i] = Member{Key: []byte(key), Limit: limit}
	}
	return members
}

const wantMember Malformed = "expected L <limit> <key>, the limit 0 to 1000000 or *, the key of 1 to 1024 bytes without NUL or CR"

// member parses a line of OpList. That has no reply, so every fault makes it malformed.
func (s *scanner) member(r *Request) error {
	limit, ok := s.field()
	if s.key(r, ok, wantMember) != nil {
		return wantMember
	}

	r.Excluded = string(limit) == "0"
	if !r.Excluded && parseLimit(limit, r) != nil {
		return wantMember
	}
	return nil
}

// appendMember appends the fields of a line of OpList.
func appendMember(dst []byte, m Member) []byte {
	switch {
	case m.Excluded:
		dst = append(dst, " 0"...)
	case m.Limit == Unlimited:
		dst = append(dst, " *"...)
	default:
		dst = appendNumber(dst, uint64(max(1, m.Limit)))
	}
	return appendLast(dst, m.Key)
}

// FormatGrants returns the Text of a reply of [KindMembers].
func FormatGrants(grants []Grant) (text []byte) {
	text = slices.Grow(text, len(grants)*len("255:18446744073709551615 "))
	for i, g := range grants {
		if i > 0 {
			text = append(text, ' ')
		}
		text = strconv.AppendInt(text, int64(g.Index), 10)
		text = strconv.AppendUint(append(text, ':'), g.Token, 10)
	}
	return text
}

const wantGrants badReply = "expected G and one <index>:<token> for each member that the acquire takes"

// Grants parses the Text of a reply of [KindMembers], and checks that it fits the acquire.
func (r *Reply) Grants(acquire *Request) (grants []Grant, err error) {
	for field := range bytes.SplitSeq(r.Text, []byte{' '}) {
		left, right, _ := bytes.Cut(field, []byte{':'})
		index, err1 := strconv.Atoi(string(left))
		token, err2 := strconv.ParseUint(string(right), 10, 64)
		repeated := slices.ContainsFunc(grants, func(g Grant) bool { return g.Index == index })
		if err1 != nil || err2 != nil || index < 0 || index >= len(acquire.Members) || token == 0 || repeated {
			return nil, wantGrants
		}
		grants = append(grants, Grant{Index: index, Token: token})
	}

	if len(grants) != max(1, acquire.Take) {
		return nil, wantGrants
	}
	return grants, nil
}
