package outbox

// Flush writes until no more replies may leave. After an error the connection is unusable.
func (o *Outbox) Flush() error {
	o.writeLock <- struct{}{}
	return o.writeAndUnlock(o.take())
}

// FlushAsync flushes on a new goroutine.
func (o *Outbox) FlushAsync() { o.shared.Env.Go(func() { _ = o.Flush() }) }

// TryFlush writes once without blocking, and reports whether that was enough. Otherwise a goroutine
// writes the rest. One write costs less than waking a goroutine.
func (o *Outbox) TryFlush() (done bool) {
	if !o.socket.CanTryWrite() || o.shared.Journal != nil && o.shared.Journal.CommitWaits() || !o.tryLockWrites() {
		o.FlushAsync() // Another writer may already have looked for more.
		return false
	}
	out := o.take()
	if out != nil {
		n := o.socket.TryWrite(out)
		o.shared.BytesWritten.Add(uint64(n))
		if out = out[n:]; len(out) == 0 {
			out = o.take()
		}
	}
	if out != nil {
		rest := out // The copy keeps out off the heap in the common case.
		o.shared.Env.Go(func() { _ = o.writeAndUnlock(rest) })
		return false
	}
	o.unlockWrites()
	return true
}

// BetweenWrites calls f while no write is under way.
func (o *Outbox) BetweenWrites(f func()) {
	o.writeLock <- struct{}{}
	defer o.unlockWrites()
	f()
}

func (o *Outbox) writeAndUnlock(out []byte) error {
	defer o.unlockWrites()
	for ; out != nil; out = o.take() {
		o.writingSince.Store(int64(o.shared.Env.Now()))
		n, err := o.socket.Write(out)
		o.writingSince.Store(0)
		o.shared.BytesWritten.Add(uint64(n))
		if err != nil {
			o.listener.Abort()
			return err
		}
	}
	return nil
}

func (o *Outbox) tryLockWrites() bool {
	select {
	case o.writeLock <- struct{}{}:
		return true
	default:
		return false
	}
}

// unlockWrites admits the next writer, and schedules a flush for the replies that await standbys.
func (o *Outbox) unlockWrites() {
	<-o.writeLock
	if index := o.awaitedIndex(); index != 0 && !o.shared.Gate.AddWaiter(&o.gateWaiter, index) {
		o.FlushAsync()
	}
	o.listener.Wake()
}
