package client

// noteQueued records that a server has taken the acquire, or may have.
func (a *acquisition) noteQueued() {
	if queued := a.client.opts.queued; queued != nil {
		queued.Store(true)
		a.setPatience()
	}
}

// setPatience sets how long the acquire looks for a server. See [settings.CommandAPI.PatientOnceQueued].
func (a *acquisition) setPatience() {
	o := &a.client.opts
	a.limitSearch(o)
	if o.queued != nil && o.queued.Load() {
		a.searchTimeout = noLimit
	}
}
