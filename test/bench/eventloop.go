package main

import (
	"cmp"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// eventLoop is the load generator of "caddylock bench". It drives all connections from event loops,
// keeps the same keys, and speaks only the lock protocol. Unlike [load.Run] it connects only once,
// because in a short turn the connecting would be a tenth of the server's work.
func eventLoop(s *suite, v *service, w load.Workload) (turn, error) {
	config := load.ConnConfig{Slots: w.InFlight, Lease: load.DefaultLease}
	if v.product == echo {
		if w.Contended {
			return nil, errUnsupported
		}
		granted := []byte(echoToken)
		config.ReadGrant = func([]byte) ([]byte, bool) { return granted, true }
	}
	conns := make([]*load.Conn, w.Connections*max(w.Keys, 1))
	for i := range conns {
		socket, err := load.Dial(s.ctx, "tcp", v.addrs[0], v.clientTLS())
		if err != nil {
			return nil, err
		}
		v.closeLater(socket.Close)
		if config.Number = i; w.Contended {
			config.Number = i % max(w.Keys, 1)
		}
		if conns[i], err = load.NewConn(socket, config); err != nil {
			return nil, err
		}
	}
	return func(*load.Histogram) (sample, error) {
		return v.timed(func() (float64, time.Duration, error) { return runScripts(conns, w, s.slice) })
	}, nil
}

func runScripts(conns []*load.Conn, w load.Workload, d time.Duration) (pairs float64, elapsed time.Duration, err error) {
	var (
		free     load.Pairs
		contests = make([]load.Contest, max(w.Keys, 1))
		errs     = make([]error, len(conns))
		running  sync.WaitGroup
	)
	began := time.Now()
	for i, c := range conns {
		var script load.Script = &free
		if w.Contended {
			script = contests[i%len(contests)].NewContender()
		}
		_ = c.Conn().SetDeadline(began.Add(d + patience))
		running.Go(func() { errs[i] = c.Run(script) })
	}
	time.Sleep(d)
	free.Stop()
	for i := range contests {
		contests[i].Stop()
	}
	running.Wait()
	for _, c := range conns {
		pairs += float64(c.Units())
	}
	return pairs, time.Since(began), cmp.Or(errs...)
}
