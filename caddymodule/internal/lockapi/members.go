package lockapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/keypattern"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// This file has the acquires that take any few members of a pool.

// anyParameter names members. It is the only parameter that may be repeated.
const anyParameter = "any"

// memberLock is one member in a grant.
type memberLock struct {
	adminapi.Key
	Token string `json:"token"`
}

// readMembers reads a JSON array as a repeated parameter.
func readMembers(array []byte, set setter) error {
	var items []json.RawMessage
	_ = json.Unmarshal(array, &items) // The body is valid.
	if len(items) == 0 {
		return invalid(wire.CodeBadKey, "any is an empty list; name at least one key")
	}

	for _, item := range items {
		var key string
		if item[0] != '"' || json.Unmarshal(item, &key) != nil {
			return invalid(wire.CodeBadKey, "any contains %.60s; write each key as a string", item)
		}
		if err := set(anyParameter, key); err != nil {
			return err
		}
	}
	return nil
}

func (q *request) addMembers(pattern string) error {
	keys, err := keypattern.Keys(pattern)
	q.members = append(q.members, keys...)
	if len(q.members) > wire.MaxMembers {
		return fmt.Errorf("a pool has at most %d members", wire.MaxMembers)
	}
	return err
}

func parseTake(text string) (int, error) {
	take, err := input.Number(text)
	if err != nil || take < 1 {
		return 0, errors.New("write a whole number from 1")
	}
	return take, nil
}

// checkMembers verifies a pool, and makes its name the request's key.
func (q *request) checkMembers() error {
	switch {
	case q.members == nil && q.take != 0:
		return invalid(codeMalformed, "take needs a pool; name its keys with any")
	case q.members == nil:
		return nil
	case q.key != "":
		return invalid(wire.CodeBadKey, "the request has both a key and any; name all keys of the pool with any")
	}

	for _, key := range q.members {
		member := request{method: q.method, key: key}
		if key == "" {
			return invalid(wire.CodeBadKey, "any names an empty key; name keys such as gpu/{0..3}")
		}
		if err := member.check(); err != nil {
			return err
		}
	}

	members := wire.MembersOf(q.members, 0)
	q.take = max(1, q.take)
	if err := wire.CheckPool(members, q.take); err != nil {
		return invalid(wire.CodeBadKey, "%v", err)
	}
	q.key = wire.PoolName(members)
	return nil
}

// membersBytes estimates the memory for the members, which a waiting request has in three forms.
func (q *request) membersBytes() (size int64) {
	for _, key := range q.members {
		size += 64 + 3*int64(len(key))
	}
	return size
}

// addressed returns r with the key or the members of q.
func (q *request) addressed(r wire.Request) wire.Request {
	if q.members == nil {
		r.Key = []byte(q.key)
		r.Limit = q.holders()
		return r
	}

	r.Key = []byte(wire.PoolKey)
	r.Members = wire.MembersOf(q.members, q.holders())
	r.Take = q.take
	return r
}

// grantFrom returns the answer to a granted acquire. That of a pool has its first member as the key.
func (q *request) grantFrom(reply *wire.Reply, acquire *wire.Request) (*grant, error) {
	if q.members == nil {
		return newGrant(q.key, reply.Token, q.lease), nil
	}

	grants, err := reply.Grants(acquire)
	if err != nil {
		return nil, err
	}

	g := newGrant(q.members[grants[0].Index], grants[0].Token, q.lease)
	for _, member := range grants {
		g.Locks = append(g.Locks, memberLock{adminapi.KeyOf(q.members[member.Index]), wire.FormatToken(member.Token)})
	}
	return g, nil
}

func poolConflict(q *request) *problem {
	p := newProblem(http.StatusConflict, wire.CodeTaken, "too few members of %s are free, or an earlier caller is next", q.key)
	p.retryAfter = 1
	return p
}
