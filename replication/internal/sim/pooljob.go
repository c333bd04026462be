package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// poolJob is a client that waits once for members of overlapping pools, or for one member. Such jobs give the
// check of the history its waits for pools. Like the witness, they reach every node.
type poolJob struct {
	*machine
	id string
	// acquire and cancel are its requests. A cancel also releases what the acquire holds.
	acquire, cancel string
	sock            *socket
	dialed          int
	done            bool
	partial         string
}

// maxPoolJobs is how many pool jobs run at once.
const maxPoolJobs = 5

// startPoolJobs starts jobs until the faults are repaired.
func (w *world) startPoolJobs() {
	if w.healed {
		return
	}
	w.poolJobs = slices.DeleteFunc(w.poolJobs, func(j *poolJob) bool { return j.done })
	if len(w.poolJobs) < maxPoolJobs {
		j := w.newPoolJob()
		w.poolJobs = append(w.poolJobs, j)
		j.dial()
		w.after(w.between(time.Second, 12*time.Second), j.end)
	}
	w.after(w.between(0, 800*time.Millisecond), w.startPoolJobs)
}

func (w *world) newPoolJob() *poolJob {
	j := &poolJob{machine: &w.witness.machine, id: fmt.Sprintf("pool-job-%012d", w.now)}
	limit, lease, wait := pick(w.rand, 1, 1, 2), pick(w.rand, 1, 2, 3), pick(w.rand, 2, 6)
	if w.chance(0.2) {
		key := fmt.Sprint("jobs/gpu", w.rand.IntN(3))
		j.acquire = fmt.Sprintf("A#1+offer %d/%d %d %s\n", lease, limit, wait, key)
		j.cancel = "C 1 " + key + "\n"
		return j
	}

	first := pick(w.rand, 0, 0, 0, 1)
	list := fmt.Sprintf("L %d jobs/gpu%d\nL %d jobs/gpu%d\n", limit, first, limit, first+1)
	j.acquire = fmt.Sprintf("%sA#1+take=%d %d %d -\n", list, pick(w.rand, 1, 1, 2), lease, wait)
	j.cancel = list + "C 1 -\n"
	return j
}

// endPoolJobs waits until the jobs have left nothing behind.
func (w *world) endPoolJobs() {
	for _, j := range w.poolJobs {
		j.end()
	}
	w.until("no-leak", time.Minute, func() string {
		for _, p := range w.processes() {
			if slices.ContainsFunc(takeInventory(p).keys, func(key string) bool { return strings.HasPrefix(key, "jobs/gpu") }) {
				return p.host.name + " still has a job of a pool"
			}
		}
		return ""
	})
}

func (j *poolJob) dial() {
	if !j.done {
		j.dialed++
		j.partial = ""
		j.sock = j.w.dialNode(j, pick(j.w.rand, j.w.hosts...))
	}
}

func (j *poolJob) hangUp() {
	if j.sock != nil {
		j.sock.closeClientEnd(false)
		j.sock = nil
	}
}

// end gives up the wait or the members. Some jobs just vanish.
func (j *poolJob) end() {
	if j.sock != nil && j.sock.helloDone && j.w.chance(0.7) {
		j.sock.send([]byte(j.cancel))
	}
	j.done = true
	j.hangUp()
}

func (j *poolJob) connected(s *socket) {
	if s == j.sock {
		s.helloDone = true
		s.send(fmt.Appendf(nil, "H %s %d\n%s", j.id, j.dialed, j.acquire))
	}
}

func (j *poolJob) receive(s *socket, data []byte) {
	if s != j.sock {
		return
	}
	lines := strings.Split(j.partial+string(data), "\n")
	j.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		j.w.tracef("%s < %s: %s", j.id, s.host.name, line)
		switch line[0] {
		case 'H':
		case 'O':
			if j.w.chance(0.95) { // The others have frozen.
				s.send([]byte(j.acquire))
			}
		case 'A', 'G':
			j.w.after(j.w.rand.between(0, 3*time.Second), j.end)
		case 'T':
			j.end()
			return
		default:
			j.disconnected(s)
			return
		}
	}
}

func (j *poolJob) disconnected(s *socket) {
	if s == j.sock {
		j.hangUp()
		j.w.after(j.w.between(10*time.Millisecond, 100*time.Millisecond), j.dial)
	}
}

func (j *poolJob) dialFailed(s *socket) { j.disconnected(s) }
func (*poolJob) noteBuffered(*socket)   {}
