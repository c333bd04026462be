// Package arrivals tracks connections that have not identified themselves yet, and chooses which
// one to evict when a connection limit is reached.
//
// It chooses the oldest connection of the network that has the most. A flood from one network
// therefore evicts its own connections, and a client from elsewhere has time to authenticate.
package arrivals

import (
	"container/heap"
	"container/list"
	"net"
	"net/netip"
)

// Queue holds one value for each connection that may be evicted. The zero value is an empty queue.
// It is not safe for concurrent use.
type Queue[T any] struct {
	count      int
	lastNumber uint64
	networks   map[string]*network[T]
	// order is a heap of the networks. The first one has the next connection to evict.
	order order[T]
}

// network lists the connections from one network, oldest first.
type network[T any] struct {
	name  string
	conns list.List
	// index is the network's position in the heap.
	index int
}

// Place is the handle of a connection in a Queue.
type Place[T any] struct {
	value   T
	number  uint64
	network *network[T]
	element *list.Element
}

// Add appends a connection. from names its network; see [Network].
func (q *Queue[T]) Add(from string, value T) *Place[T] {
	n := q.networks[from]
	if n == nil {
		if q.networks == nil {
			q.networks = make(map[string]*network[T])
		}
		n = &network[T]{name: from}
		q.networks[from] = n
		heap.Push(&q.order, n)
	}
	q.lastNumber++
	q.count++
	p := &Place[T]{value: value, number: q.lastNumber, network: n}
	p.element = n.conns.PushBack(p)
	heap.Fix(&q.order, n.index)
	return p
}

// Remove removes a connection, unless it has been removed already.
func (q *Queue[T]) Remove(p *Place[T]) {
	n := p.network
	if n == nil {
		return
	}
	p.network = nil
	n.conns.Remove(p.element)
	q.count--
	if n.conns.Len() > 0 {
		heap.Fix(&q.order, n.index)
		return
	}
	heap.Remove(&q.order, n.index)
	delete(q.networks, n.name)
}

// Next returns the next connection to evict without removing it. ok is false if the queue is empty.
func (q *Queue[T]) Next() (value T, ok bool) {
	if q.count == 0 {
		return value, false
	}
	return q.order[0].oldest().value, true
}

// Pop is like Next, but also removes the connection.
func (q *Queue[T]) Pop() (value T, ok bool) {
	if value, ok = q.Next(); ok {
		q.Remove(q.order[0].oldest())
	}
	return value, ok
}

// Len returns the number of connections.
func (q *Queue[T]) Len() int { return q.count }

func (n *network[T]) oldest() *Place[T] { return n.conns.Front().Value.(*Place[T]) }

// order implements [heap.Interface].
type order[T any] []*network[T]

func (o order[T]) Len() int { return len(o) }

func (o order[T]) Less(i, j int) bool {
	a, b := o[i], o[j]
	if a.conns.Len() != b.conns.Len() || a.conns.Len() == 0 {
		return a.conns.Len() > b.conns.Len()
	}
	return a.oldest().number < b.oldest().number
}

func (o order[T]) Swap(i, j int) {
	o[i], o[j] = o[j], o[i]
	o[i].index, o[j].index = i, j
}

func (o *order[T]) Push(n any) {
	n.(*network[T]).index = len(*o)
	*o = append(*o, n.(*network[T]))
}

func (o *order[T]) Pop() any {
	last := len(*o) - 1
	n := (*o)[last]
	(*o)[last] = nil
	*o = (*o)[:last]
	return n
}

// subnetBits is the length of the IPv6 prefix that identifies a network. A customer gets at least a
// /64, and can use any address in it.
const subnetBits = 64

// Network returns the network of an address with or without a port: the IPv4 address, or the /64 of
// an IPv6 address. It returns "" for other addresses, such as a Unix socket's.
func Network(addr string) string {
	withPort, err := netip.ParseAddrPort(addr)
	ip := withPort.Addr()
	if err != nil {
		if ip, err = netip.ParseAddr(addr); err != nil {
			return ""
		}
	}
	ip = ip.Unmap().WithZone("")
	if ip.Is4() {
		return ip.String()
	}
	return netip.PrefixFrom(ip, subnetBits).Masked().String()
}

// Address returns a client's address for display. The client of a Unix socket usually has none, so
// it gets the address that it connected to, such as unix//run/lock.sock.
func Address(conn net.Conn) string {
	remote := conn.RemoteAddr()
	if unix, ok := remote.(*net.UnixAddr); ok && (unix.Name == "" || unix.Name == "@") {
		return "unix/" + conn.LocalAddr().String()
	}
	return remote.String()
}
