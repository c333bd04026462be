package outbox

// Flush writes until no more replies may leave. After an error the connection is unusable.
func (o *Outbox) Flush() error {
	o.lockWrites()
	return o.writeAndUnlock(o.take())
}

// FlushAsync flushes on a new goroutine.
func (o *Outbox) FlushAsync() { o.shared.Env.Go(func() { _ = o.Flush() }) }

// TryFlush writes what the socket takes at once. It leaves the replies to another goroutine if they have
// to wait for the socket or the disk.
func (o *Outbox) TryFlush() { o.tryFlush(true) }

// tryFlush writes the journal itself only if mayCommit is set, and the write is likely to be quick.
func (o *Outbox) tryFlush(mayCommit bool) {
	if !o.socket.CanTryWrite() || !o.tryLockWrites() {
		if !o.hasWriter() {
			o.FlushAsync()
		}
		return
	}
	if o.takeNext(mayCommit) {
		o.tryWriteTaken()
	}
}

// takeNext takes the next replies, and reports whether the caller should write them. Otherwise the
// caller no longer holds writeLock.
func (o *Outbox) takeNext(mayCommit bool) bool {
	o.taken = o.takeQueued()
	switch journal := o.shared.Journal; {
	case o.taken.data == nil:
		o.unlockWrites()
	case o.taken.decided && o.shared.lacksSync(o.taken.sync):
		o.shared.awaitSync(o)
	case o.taken.decided && (!mayCommit || journal.CommitWaits()) && !journal.Written(o.taken.write):
		o.shared.awaitDisk(o)
	default:
		return true
	}
	return false
}

// tryWriteTaken writes the taken replies once the journal has their decisions, and gives up writeLock. A
// goroutine writes what is left, so that a busy connection cannot keep the caller.
func (o *Outbox) tryWriteTaken() {
	data := o.commit(o.taken)
	if data == nil {
		o.unlockWrites()
		return
	}

	n := o.socket.TryWrite(data)
	o.shared.BytesWritten.Add(uint64(n))
	o.taken = replies{data: o.taken.data[n:]}
	if len(o.taken.data) > 0 || o.takeNext(true) {
		o.shared.Env.Go(func() { _ = o.writeAndUnlock(o.commit(o.taken)) })
	}
}

// hasWriter reports whether a writer is bound to look for more replies before it ends.
func (o *Outbox) hasWriter() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.writing
}

// BetweenWrites calls f while no write is under way.
func (o *Outbox) BetweenWrites(f func()) {
	o.lockWrites()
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

// lockWrites waits for the current writer, which may be waiting for the disk.
func (o *Outbox) lockWrites() {
	if await := o.shared.Env.Await; await != nil {
		await(o.tryLockWrites)
	} else {
		o.writeLock <- struct{}{}
	}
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
	o.taken = replies{}
	<-o.writeLock
	if index := o.awaitedIndex(); index != 0 && !o.shared.Gate.AddWaiter(&o.gateWaiter, index) {
		o.FlushAsync()
	}
	o.listener.Wake()
}
