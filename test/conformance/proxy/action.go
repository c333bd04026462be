package proxy

import (
	"net"
	"time"
)

// Action is a fault. It decides the fate of a line, which is empty if no line caused the fault.
type Action func(onward *lane, line string)

// byteInterval is long enough for a reader to get most bytes of a split line one at a time.
const byteInterval = 2 * time.Millisecond

// Drop discards the line.
func Drop(l *lane, _ string) { l.conn.logf("FAULT    dropped") }

// Hold keeps the line back until [Network.Thaw]. Later lines overtake it.
func Hold(l *lane, line string) {
	l.conn.logf("FAULT    held back")
	l.kept = append(l.kept, chunk{data: line})
}

// Split delivers the line byte by byte.
func Split(l *lane, line string) {
	l.conn.logf("FAULT    split")
	l.conn.greeted = l.conn.greeted || l == l.conn.toClient && isHello(line)
	for i := range len(line) {
		l.push(chunk{data: line[i : i+1], due: time.Now().Add(time.Duration(i) * byteInterval)})
	}
}

// Freeze makes the connection half-open. No line and no close passes until [Network.Thaw].
func Freeze(l *lane, line string) {
	l.conn.logf("FAULT    frozen")
	l.conn.frozen = true
	l.push(chunk{data: line})
}

// Cut discards the line and closes the connection.
func Cut(l *lane, _ string) {
	l.conn.logf("FAULT    cut")
	l.conn.cut(l.conn.closeClient)
}

// Reset is like Cut, but the client gets a TCP reset.
func Reset(l *lane, _ string) {
	l.conn.logf("FAULT    reset")
	if tcp, ok := l.conn.socket.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // It fails only if the connection is closed already.
	}
	l.conn.cut(l.conn.socket.Close)
}

// CutAfter delivers n bytes of the line and cuts. A negative n counts from the end.
func CutAfter(n int) Action {
	return func(l *lane, line string) {
		end := min(n, len(line))
		if n < 0 {
			end = max(len(line)+n, 0)
		}
		l.conn.logf("FAULT    shortened to %q", line[:end])
		l.push(chunk{data: line[:end]})
		Cut(l, "")
	}
}

// Delay delays the line, and so the lines behind it.
func Delay(d time.Duration) Action {
	return func(l *lane, line string) {
		l.conn.logf("FAULT    delayed by %s", d)
		l.push(chunk{data: line, due: time.Now().Add(d)})
	}
}

// Reply discards the line and sends another to the client.
func Reply(reply string) Action {
	return func(l *lane, _ string) {
		l.conn.logf("FAULT    the client gets %s", reply)
		l.conn.toClient.push(chunk{data: reply + "\n"})
	}
}
