package lockcore

// replyTarget links a waiter to one connection that expects its reply.
type replyTarget struct {
	conn   Conn
	waiter *waiter
	// nextOfWaiter links the connections of one acquire.
	nextOfWaiter *replyTarget
	// prevOfConn and nextOfConn link the acquires of one connection.
	prevOfConn, nextOfConn *replyTarget
}

// reply emits the effect once per connection of the waiter, and marks all but the first as echoes.
// For a disconnected waiter it emits it once, for the log.
func (t *Table) reply(w *waiter, e Effect) {
	t.emit(e)
	t.address(w)
}

// address is like reply for the effect that was emitted last.
func (t *Table) address(w *waiter) {
	if w.targets == nil {
		return
	}
	e := &t.effects[len(t.effects)-1]
	e.Conn = w.targets.conn
	for rt := w.targets.nextOfWaiter; rt != nil; rt = rt.nextOfWaiter {
		echo := *e
		echo.Conn, echo.Echo = rt.conn, true
		t.emit(echo)
	}
}

// addTarget adds the connection to the waiter's reply targets, unless it is one already.
func (t *Table) addTarget(w *waiter, conn Conn) {
	for rt := w.targets; rt != nil; rt = rt.nextOfWaiter {
		if rt.conn == conn {
			return
		}
	}
	rt := &w.inlineTarget
	if w.inlineTarget.conn != nil {
		rt = new(replyTarget)
	}
	*rt = replyTarget{conn: conn, waiter: w, nextOfWaiter: w.targets, nextOfConn: t.targets.m[conn]}
	w.targets = rt
	if rt.nextOfConn != nil {
		rt.nextOfConn.prevOfConn = rt
	}
	t.targets.set(conn, rt)
}

// dropTarget unlinks a reply target from its waiter and its connection.
func (t *Table) dropTarget(rt *replyTarget) {
	for at := &rt.waiter.targets; *at != nil; at = &(*at).nextOfWaiter {
		if *at == rt {
			*at = rt.nextOfWaiter
			break
		}
	}
	if rt.nextOfConn != nil {
		rt.nextOfConn.prevOfConn = rt.prevOfConn
	}
	switch {
	case rt.prevOfConn != nil:
		rt.prevOfConn.nextOfConn = rt.nextOfConn
	case rt.nextOfConn != nil:
		t.targets.set(rt.conn, rt.nextOfConn)
	default:
		t.targets.remove(rt.conn)
	}
	*rt = replyTarget{}
}
