package main

import (
	"context"
	"image/color"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/caddymodule/load"
)

// kind is a kind of service that takes part.
type kind struct {
	name string
	// color is that of its dots.
	color color.Color
	// program has to be installed, and package is Debian's that has it; "" is this program.
	program, debian string
	// start starts a service and sets what it can do.
	start func(ctx context.Context, s *service) error
	// grantsNothing: clients that want the same key have to go each for themselves.
	grantsNothing bool
	// listens: its processes do what process.ask asks for.
	listens bool
}

// The colors can be told from each other, and from a white and a black page.
var (
	echoKind = kind{
		name: "bare echo", color: color.RGBA{0x8c, 0x8c, 0x8c, 0xff},
		start: startEcho, grantsNothing: true,
	}
	caddylockKind = kind{
		name: "caddylock", color: color.RGBA{0x3b, 0x82, 0xf6, 0xff},
		start: startCaddylock, listens: true,
	}
	// collectingKind has a row, but no server of its own.
	collectingKind = kind{
		name: "caddylock collecting garbage", color: color.RGBA{0x1e, 0x40, 0xaf, 0xff},
	}
	redisKind = kind{
		name: "Redis", color: color.RGBA{0xe5, 0x48, 0x4d, 0xff},
		program: redisProgram, debian: "redis-server", start: startRedis,
	}
	storingRedisKind = kind{
		name: "Redis, appendfsync everysec", color: color.RGBA{0xd9, 0x7a, 0x06, 0xff},
		program: redisProgram, debian: "redis-server", start: startStoringRedis,
	}
	sentinelKind = kind{
		name: "Redis Sentinel", program: redisProgram, debian: "redis-server", start: startRedisWithSentinels,
	}
	etcdKind = kind{
		name: "etcd", color: color.RGBA{0x2f, 0x9e, 0x44, 0xff},
		program: etcdProgram, debian: "etcd-server", start: startEtcd,
	}
)

// workload returns what comes closest to a workload.
func (k kind) workload(w load.Workload) load.Workload {
	if !k.grantsNothing || !w.Contended {
		return w
	}
	return load.Workload{Connections: w.Connections * max(w.Keys, 1), InFlight: 1}
}

func (k kind) installed() bool {
	_, err := exec.LookPath(k.program)
	return k.program == "" || err == nil
}

// installed returns those that can take part.
func installed(kinds ...kind) []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !k.installed() })
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// version is what the program says of itself.
func (k kind) version() string {
	out, err := exec.Command(k.program, "--version").Output()
	if err != nil {
		return "of unknown version"
	}
	return versionNumber.FindString(strings.TrimSpace(string(out)))
}
