package bench

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// httpConns is the usual number of connections of an HTTP load. Each has one request in flight.
const httpConns = 32

// httpConn is an HTTP/1.1 connection. It costs less than [http.Client], which would compete with the
// server for the cores.
type httpConn struct {
	net.Conn
	addr string
	in   *bufio.Reader
	// body is the body of the latest response.
	body bytes.Buffer
	// key is used by no other connection, and lease is the ID of its lease in etcd.
	key, lease string
}

// dialHTTP waits until the server listens.
func dialHTTP(b *testing.B, addr string, number int) *httpConn {
	c := &httpConn{addr: addr, key: fmt.Sprint("key-", number)}
	clustertest.Eventually(b, func() (err error) {
		c.Conn, err = net.Dial("tcp", addr)
		return err
	})
	c.in = bufio.NewReader(c.Conn)
	b.Cleanup(func() { c.Close() })
	return c
}

func (c *httpConn) send(method, target, body string) error {
	_, err := fmt.Fprintf(c.Conn, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", method, target, c.addr, len(body), body)
	return err
}

// ask sends a request and checks the status of the response.
func (c *httpConn) ask(method, target, body string, status int) (*http.Response, error) {
	if err := c.send(method, target, body); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	c.body.Reset()
	if _, err = c.body.ReadFrom(response.Body); err == nil && response.StatusCode != status {
		err = fmt.Errorf("%s %s: got %s, want %d: %s", method, target, response.Status, status, &c.body)
	}
	return response, err
}

// httpLoad opens count connections to the server with the given process ID. In a slice, each
// repeats work, which returns how many units it has done.
func httpLoad(b *testing.B, pid int, addr string, count int, work func(*httpConn) (units int, err error)) sliceFunc {
	conns := make([]*httpConn, count)
	for i := range conns {
		conns[i] = dialHTTP(b, addr, i)
		_ = conns[i].SetDeadline(time.Now().Add(startTimeout))
		_, err := work(conns[i]) // Servers close a connection that begins with silence.
		check(b, err)
	}
	return func(d time.Duration) *sample {
		var total atomic.Int64
		var running sync.WaitGroup
		errs := make([]error, len(conns))
		before, start := cpuTime(b, pid), time.Now()
		for i, conn := range conns {
			_ = conn.SetDeadline(start.Add(d + drainTimeout))
			running.Go(func() {
				for more := true; more; more = errs[i] == nil && time.Since(start) < d {
					var units int
					units, errs[i] = work(conn)
					total.Add(int64(units))
				}
			})
		}
		running.Wait()
		check(b, errors.Join(errs...))
		return &sample{units: total.Load(), elapsed: time.Since(start), cpu: cpuTime(b, pid) - before}
	}
}
