package main

import (
	"context"
	"os/exec"
	"regexp"
	"slices"

	"github.com/caddylock/caddylock/internal/load"
)

// kind is a product in one configuration.
type kind struct {
	name string
	// program is the executable to look for in PATH, or "" if this program plays the server. debian
	// is the Debian package that contains it.
	program, debian string
	// start starts the processes of s and sets its dialer.
	start func(ctx context.Context, s *service) error
	// noLocks reports whether the service has no locks, so clients cannot compete for a key.
	noLocks bool
	// controllable reports whether the processes accept commands from process.control.
	controllable bool
}

var (
	echoKind = kind{
		name: "bare echo", start: startEcho, noLocks: true,
	}
	caddylockKind = kind{
		name: "caddylock", start: startCaddylock, controllable: true,
	}
	// collectingKind labels a second row of caddylockKind's server.
	collectingKind = kind{name: "caddylock collecting garbage"}
	redisKind      = kind{
		name: "Redis", program: redisProgram, debian: "redis-server", start: startRedis,
	}
	persistentRedisKind = kind{
		name: "Redis, appendfsync everysec", program: redisProgram, debian: "redis-server", start: startPersistentRedis("everysec"),
	}
	redisWithoutSyncKind = kind{
		name: "Redis, appendfsync no", program: redisProgram, debian: "redis-server", start: startPersistentRedis("no"),
	}
	redisWithSyncKind = kind{
		name: "Redis, appendfsync always", program: redisProgram, debian: "redis-server", start: startPersistentRedis("always"),
	}
	sentinelKind = kind{
		name: "Redis Sentinel", program: redisProgram, debian: "redis-server", start: startRedisWithSentinels,
	}
	etcdKind = kind{
		name: "etcd", program: etcdProgram, debian: "etcd-server", start: startEtcd,
	}
)

// The other configurations of caddylock.
var (
	journalOffKind   = caddylockWith("journal off", func(s *service) { s.journal = "off" })
	journalFsyncKind = caddylockWith("journal fsync", func(s *service) { s.journal = "fsync" })
	quorumKind       = caddylockWith("quorum", func(s *service) { s.quorum = true })
	// The data of quorumInMemoryKind is on a tmpfs, where fdatasync costs nothing.
	quorumInMemoryKind = caddylockWith("quorum on tmpfs", func(s *service) { s.quorum, s.dataDir = true, "/dev/shm" })
)

func caddylockWith(name string, configure func(*service)) kind {
	return kind{name: caddylockKind.name + ", " + name, start: func(ctx context.Context, s *service) error {
		configure(s)
		return startCaddylock(ctx, s)
	}}
}

// closestWorkload returns w, or the closest workload that the kind supports.
func (k kind) closestWorkload(w load.Workload) load.Workload {
	if !k.noLocks || !w.Contended {
		return w
	}
	return load.Workload{Connections: w.Connections * max(w.Keys, 1), InFlight: 1}
}

func (k kind) installed() bool {
	_, err := exec.LookPath(k.program)
	return k.program == "" || err == nil
}

// installed returns the kinds that can run on this machine.
func installed(kinds ...kind) []kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !k.installed() })
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// version returns the version of the installed program.
func (k kind) version() string {
	out, err := exec.Command(k.program, "--version").Output()
	if err != nil {
		return "unknown"
	}
	return versionNumber.FindString(string(out))
}
