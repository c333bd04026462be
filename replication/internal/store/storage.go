package store

import (
	"context"
	"errors"
	"time"
)

// Storage is a key-value store, such as Caddy's. For a missing key, Load must return an error that
// matches [io/fs.ErrNotExist].
type Storage interface {
	Store(ctx context.Context, key string, value []byte) error
	Load(ctx context.Context, key string) ([]byte, error)
	Delete(ctx context.Context, key string) error
}

const (
	// Timeout bounds one access to the storage, and the reads or the writes of a start together.
	Timeout = 5 * time.Second
	// cancelGrace is how long a cancelled access is still awaited. A working one finishes in that
	// time, and so cannot overwrite what the stopping node writes next.
	cancelGrace = 200 * time.Millisecond
)

// interruptible returns when the context ends, even if the storage ignores it. A hanging network
// file system must not block a start or a stop.
type interruptible struct{ Storage }

func (s interruptible) Load(ctx context.Context, key string) ([]byte, error) {
	return await(ctx, func() ([]byte, error) { return s.Storage.Load(ctx, key) })
}

func (s interruptible) Store(ctx context.Context, key string, value []byte) error {
	_, err := await(ctx, func() ([]byte, error) { return nil, s.Storage.Store(ctx, key, value) })
	return err
}

func (s interruptible) Delete(ctx context.Context, key string) error {
	_, err := await(ctx, func() ([]byte, error) { return nil, s.Storage.Delete(ctx, key) })
	return err
}

func await(ctx context.Context, call func() ([]byte, error)) ([]byte, error) {
	var value []byte
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, err = call()
	}()
	select {
	case <-done:
		return value, err
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		select {
		case <-done:
			return value, err
		case <-time.After(cancelGrace):
		}
	}
	return nil, ctx.Err()
}
