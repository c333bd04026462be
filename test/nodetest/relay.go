package nodetest

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// maxInFlight is how many reads a relay delays at once in each direction.
const maxInFlight = 4096

// Relay joins two connections like a long cable with the given round trip. It returns when both are closed.
func Relay(a, b net.Conn, roundTrip time.Duration) {
	var directions sync.WaitGroup
	directions.Go(func() { copyLate(a, b, roundTrip/2) })
	directions.Go(func() { copyLate(b, a, roundTrip/2) })
	directions.Wait()
}

// Forward relays each connection of a listener to an address, until the listener is closed.
func Forward(listener net.Listener, to string, roundTrip time.Duration) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", to)
		if err != nil {
			_ = near.Close()
			continue
		}
		go Relay(near, far, roundTrip)
	}
}

// copyLate writes each read after the delay. It closes to when from has ended.
func copyLate(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan chunk, maxInFlight)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, 32<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			inFlight <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()

	for c := range inFlight {
		time.Sleep(time.Until(c.due))
		_, _ = to.Write(c.data) // After an error, the other direction closes from.
	}
	_ = to.Close()
}
