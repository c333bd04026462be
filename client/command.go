package client

import (
	"sync/atomic"

	"github.com/caddylock/caddylock/client/internal/settings"
)

func init() {
	settings.ForCommand = settings.CommandAPI[Client, Option, LockOption, MultiLock, Holder, Waiting]{
		AsCommand:         asCommand,
		Detaching:         detaching,
		Supervising:       supervising,
		Manual:            manual,
		PatientOnceQueued: patientOnceQueued,
		Borrow:            (*Client).borrow,
		Blocker:           (*Client).blocker,
		Waiting:           (*Client).waiting,
		MaxLease:          (*Client).maxLease,
		Doubt:             (*Client).doubt,
		Declare:           (*Client).declare,
		Retire:            (*Client).retire,
	}
}

func asCommand(c settings.Credentials, w settings.Warner) Option {
	return func(o *options) error {
		o.unavailableAfterName = "--unavailable-after"
		o.command = w
		return withCredentials(c)(o)
	}
}

func detaching(o *options) error {
	o.detaching = true
	return nil
}

func supervising(o *options) error {
	o.maxRenewalInterval = DefaultLease/3 - maxMargin(DefaultLease)
	return nil
}

func manual(o *options) error {
	o.manual = true
	return nil
}

func patientOnceQueued(o *options) error {
	o.queued = new(atomic.Bool)
	return nil
}
