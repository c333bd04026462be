// Package load generates load on a lock server and measures throughput and latency. It writes raw
// protocol lines, so the results show the server without a client library.
//
//	workload, err := load.ParseWorkload("8x64")
//	result, err := load.Run(ctx, load.Config{Dial: dial, Workload: workload, Duration: 10 * time.Second})
//
// It is the public name of package [load], which documents each type and function.
package load

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/caddylock/caddylock/internal/load"
)

// The types of the load generator.
type (
	Cause        = load.Cause
	Config       = load.Config
	Conn         = load.Conn
	ConnConfig   = load.ConnConfig
	Contender    = load.Contender
	Contest      = load.Contest
	Description  = load.Description
	Fate         = load.Fate
	Follower     = load.Follower
	Histogram    = load.Histogram
	Interruption = load.Interruption
	Latency      = load.Latency
	MovedError   = load.MovedError
	Pairs        = load.Pairs
	Progress     = load.Progress
	RefusedError = load.RefusedError
	Report       = load.Report
	Result       = load.Result
	Script       = load.Script
	Service      = load.Service
	Slot         = load.Slot
	Workload     = load.Workload
)

// Its limits and defaults, and the values of [Cause] and [Fate].
const (
	MaxConns     = load.MaxConns
	MaxSlots     = load.MaxSlots
	KeyLength    = load.KeyLength
	DefaultLease = load.DefaultLease
	Redirected   = load.Redirected
	Disconnected = load.Disconnected
	Silent       = load.Silent
	Kept         = load.Kept
	Lost         = load.Lost
	GrantedTwice = load.GrantedTwice
	Unknown      = load.Unknown
)

// Run calls [load.Run].
func Run(ctx context.Context, c Config) (Result, error) { return load.Run(ctx, c) }

// Follow calls [load.Follow].
func Follow(ctx context.Context, service Service) (*Follower, error) {
	return load.Follow(ctx, service)
}

// Dial calls [load.Dial].
func Dial(ctx context.Context, network, addr string, config *tls.Config) (net.Conn, error) {
	return load.Dial(ctx, network, addr, config)
}

// NewConn calls [load.NewConn].
func NewConn(conn net.Conn, config ConnConfig) (*Conn, error) { return load.NewConn(conn, config) }

// ParseWorkload calls [load.ParseWorkload].
func ParseWorkload(name string) (Workload, error) { return load.ParseWorkload(name) }

// Workloads calls [load.Workloads].
func Workloads() []Description { return load.Workloads() }

// Lane is another name for Conn.
//
// Deprecated: Use [Conn].
type Lane = Conn

// LaneConfig is another name for ConnConfig.
//
// Deprecated: Use [ConnConfig].
type LaneConfig = ConnConfig

// Plan is another name for Script.
//
// Deprecated: Use [Script].
type Plan = Script

// MaxLanes is another name for MaxConns.
//
// Deprecated: Use [MaxConns].
const MaxLanes = MaxConns

// NewLane is another name for NewConn.
//
// Deprecated: Use [NewConn].
func NewLane(conn net.Conn, config ConnConfig) (*Conn, error) { return NewConn(conn, config) }
