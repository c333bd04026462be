// Package forspread gives package election what a spread needs of package client, without adding to the
// client's API. Package client sets the variables.
package forspread

import (
	"context"
	"errors"
)

// ErrNoRank means that a server has ignored the question for a rank, because it is too old.
var ErrNoRank = errors.New("the reply has no rank, because the server is too old for a spread; upgrade the servers")

// Rank takes a *client.Client, and asks for the place of a token among the holders of a key. The smallest
// token has the rank 1, and one that does not hold the key has 0. It fails like Client.Holder, or with
// [ErrNoRank].
var Rank func(ctx context.Context, locks any, key string, token uint64) (rank, holders int, err error)

// CheckKey returns the error with which an acquire would reject the key, or nil.
var CheckKey func(key string) error
