package load

import "net"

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
