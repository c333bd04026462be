package eventloop

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// writeTogether writes to all sockets with one system call. It writes nothing and returns false if
// the system has no io_uring, as in most containers.
//
// The saved calls matter less than the saved task switches. After each write, the kernel would run
// the woken client on this core, for one reply. Linux AIO would do as well as io_uring, but it keeps
// the sockets of a killed process open for 40 ms, which triples the time of a failover.
func writeTogether(writes []write) bool {
	if !slices.ContainsFunc(writes, func(w write) bool { return w.socket.polled != nil }) {
		return false // With the event loops turned off, the process has no ring either.
	}
	r := takeRing()
	if r == nil {
		return false
	}
	defer r.giveBack()
	var held [maxWrites]*fdConn
	for i := range writes {
		w := &writes[i]
		s, plain := w.socket.polled.(*fdConn)
		if !plain {
			w.sent = w.socket.TryWrite(w.data)
		} else if s.acquireFD(&s.out) == nil {
			held[i] = s
			r.add(i, s.fd, w.data)
		}
	}
	r.submit(writes)
	for _, s := range held[:len(writes)] {
		if s != nil {
			s.releaseFD()
		}
	}
	return true
}

// ring is an io_uring that only sends without blocking. It is empty between two submits.
type ring struct {
	fd uintptr
	// The kernel shares these. Each counter indexes its slice, modulo the length.
	taken, added, reaped, completed *atomic.Uint32
	requests                        []ringRequest
	results                         []ringResult
}

// rings holds the rings that are not in use. Like loops, they live as long as the process.
var rings struct {
	sync.Mutex
	free []*ring
	// refused reports whether the system offers no rings. retryAt ends the pause after a shortage.
	refused bool
	retryAt time.Time
}

// ringRetry is the pause after the process had no descriptor or no memory for a ring.
const ringRetry = 10 * time.Second

func takeRing() (r *ring) {
	rings.Lock()
	defer rings.Unlock()
	if last := len(rings.free) - 1; last >= 0 {
		r, rings.free = rings.free[last], rings.free[:last]
	} else if !rings.refused && !time.Now().Before(rings.retryAt) {
		var err error
		if r, err = newRing(); isShortage(err) {
			rings.retryAt = time.Now().Add(ringRetry)
		} else {
			rings.refused = err != nil
		}
	}
	return r
}

func isShortage(err error) bool {
	return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOMEM)
}

func (r *ring) giveBack() {
	rings.Lock()
	defer rings.Unlock()
	rings.free = append(rings.free, r)
}

// These constants and structs are from io_uring_setup(2) and io_uring_enter(2).
const (
	ringSubmitAll  = 1 << 7 // needs Linux 5.18, so older kernels refuse the ring
	ringGetEvents  = 1
	ringOpSend     = 26
	ringRequestsAt = 0x10000000
)

type ringParams struct {
	requests, results, flags uint32
	_                        [7]uint32
	sq                       struct {
		head, tail uint32
		_          [4]uint32
		array      uint32
		_          [3]uint32
	}
	cq struct {
		head, tail uint32
		_          [3]uint32
		array      uint32
		_          [4]uint32
	}
}

type ringRequest struct {
	op          uint8
	_           [3]uint8
	fd          int32
	_, address  uint64
	size, flags uint32
	id          uint64
	_           [3]uint64
}

type ringResult struct {
	id   uint64
	sent int32
	_    uint32
}

//nolint:gosec // the kernel states the offsets
func newRing() (*ring, error) {
	p := ringParams{flags: ringSubmitAll}
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, maxWrites, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil, errno
	}
	share := func(offset int64, size uint32) ([]byte, error) {
		return unix.Mmap(int(fd), offset, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	queues, err := share(0, max(p.sq.array+p.requests*4, p.cq.array+p.results*uint32(unsafe.Sizeof(ringResult{}))))
	requests, err2 := share(ringRequestsAt, p.requests*uint32(unsafe.Sizeof(ringRequest{})))
	if err = errors.Join(err, err2); err != nil {
		_, _, _ = unix.Munmap(queues), unix.Munmap(requests), unix.Close(int(fd))
		return nil, err
	}
	counter := func(offset uint32) *atomic.Uint32 { return (*atomic.Uint32)(unsafe.Pointer(&queues[offset])) }
	for i := range p.requests {
		counter(p.sq.array + i*4).Store(i) // The kernel takes the requests in their order.
	}
	return &ring{
		fd: fd, taken: counter(p.sq.head), added: counter(p.sq.tail), reaped: counter(p.cq.head), completed: counter(p.cq.tail),
		requests: unsafe.Slice((*ringRequest)(unsafe.Pointer(&requests[0])), p.requests),
		results:  unsafe.Slice((*ringResult)(unsafe.Pointer(&queues[p.cq.array])), p.results),
	}, nil
}

// add queues the send of writes[id]. The data is on the heap, because an Output returned it.
//
//nolint:gosec // descriptors and writes are small
func (r *ring) add(id, fd int, data []byte) {
	r.requests[r.added.Load()%uint32(len(r.requests))] = ringRequest{
		op: ringOpSend, fd: int32(fd), address: uint64(uintptr(unsafe.Pointer(&data[0]))), size: uint32(len(data)),
		flags: unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL, id: uint64(id),
	}
	r.added.Add(1)
}

// submit performs the queued sends and stores their results. One that fails has sent nothing.
//
//nolint:gosec // the lengths are small
func (r *ring) submit(writes []write) {
	if queued := r.added.Load() - r.taken.Load(); queued > 0 {
		_, _, _ = unix.RawSyscall6(unix.SYS_IO_URING_ENTER, r.fd, uintptr(queued), 0, 0, 0, 0)
	}
	r.added.Store(r.taken.Load()) // A request that the kernel did not take must never run later.
	for ; r.reaped.Load() != r.taken.Load(); r.reaped.Add(1) {
		for r.reaped.Load() == r.completed.Load() { // Linux completes them at once, but does not promise it.
			_, _, _ = unix.Syscall6(unix.SYS_IO_URING_ENTER, r.fd, 0, 1, ringGetEvents, 0, 0)
		}
		result := r.results[r.reaped.Load()%uint32(len(r.results))]
		writes[result.id].sent = max(int(result.sent), 0)
	}
	runtime.KeepAlive(writes)
}
