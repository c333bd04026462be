package eventloop

// Output has bytes for a socket, and hands them over without blocking.
type Output interface {
	// BeginWrite returns the socket and the bytes to write now, or nil. CanTryWrite must be true for
	// the socket, and nothing else may write to it or release it until EndWrite.
	BeginWrite() (*Socket, []byte)
	// EndWrite follows a BeginWrite that returned bytes. It gets the result of [Socket.TryWrite].
	EndWrite(n int)
}

// write is one output between BeginWrite and EndWrite.
type write struct {
	output Output
	socket *Socket
	data   []byte
	sent   int
}

// maxWrites is the most sockets that one system call writes to.
const maxWrites = 64

// Flush writes the outputs without blocking, with as few system calls as the platform allows.
func Flush(outputs ...Output) {
	writes := make([]write, 0, maxWrites)
	for _, o := range outputs {
		if socket, data := o.BeginWrite(); len(data) > 0 {
			writes = append(writes, write{output: o, socket: socket, data: data})
		}
		if len(writes) == maxWrites {
			writeAll(writes)
			writes = writes[:0]
		}
	}
	writeAll(writes)
}

func writeAll(writes []write) {
	together := len(writes) > 1 && writeTogether(writes)
	for i := range writes {
		w := &writes[i]
		if !together {
			w.sent = w.socket.TryWrite(w.data)
		}
		w.output.EndWrite(w.sent)
	}
}
