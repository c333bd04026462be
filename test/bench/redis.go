package main

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/redis/go-redis/v9"
)

var redisServer = &product{program: "redis-server", start: startRedis, connect: connectRedis}

// redisWith returns a single Redis with the given arguments. By default it has no persistence, which
// is its fastest setting.
func redisWith(name string, args ...string) setup {
	return setup{name: name, product: redisServer, options: args}
}

// persistentRedis writes each change to a file before it replies, as caddylock does by default.
var persistentRedis = redisWith("Redis, `appendonly yes`", "--appendonly", "yes")

// syncedRedis also waits for the disk, so that a power loss takes no lock.
var syncedRedis = redisWith("Redis, `appendfsync always`", "--appendonly", "yes", "--appendfsync", "always")

// releaseScript deletes a key if its value is still the client's, as Redis's manual recommends.
const releaseScript = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`

// evalHead is a call of releaseScript, up to its key and value.
var evalHead = "*5\r\n$7\r\nEVALSHA\r\n$40\r\n" + redis.NewScript(releaseScript).Hash() + "\r\n$1\r\n1\r\n"

func startRedis(ctx context.Context, v *service) error {
	for i, addr := range v.addrs {
		dir := filepath.Join(v.dir, portOf(addr))
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		args := []string{"--bind", "127.0.0.1", "--dir", dir, "--save", "", "--repl-diskless-sync-delay", "0"}
		if c := v.certificate; c == nil {
			args = append(args, "--port", portOf(addr))
		} else {
			args = append(args, "--port", "0", "--tls-port", portOf(addr), "--tls-auth-clients", "no",
				"--tls-cert-file", c.certFile, "--tls-key-file", c.keyFile)
		}
		if i > 0 {
			args = append(args, "--replicaof", "127.0.0.1", portOf(v.addrs[0]))
		}
		if err := v.run(exec.Command(v.executable, append(args, v.options...)...)); err != nil {
			return err
		}
		if i == 0 { // A replica that finds no master tries again only after a second.
			if err := v.awaitReply(ctx, string(command(nil, "SCRIPT", "LOAD", releaseScript)), "$40"); err != nil {
				return err
			}
		}
	}
	replicas := strconv.Itoa(v.nodes() - 1)
	return v.awaitReply(ctx, string(command(nil, "WAIT", replicas, "100")), ":"+replicas)
}

// command appends a command in Redis's protocol.
func command(out []byte, args ...string) []byte {
	out = append(strconv.AppendInt(append(out, '*'), int64(len(args)), 10), "\r\n"...)
	for _, arg := range args {
		out = bulk(out, arg)
	}
	return out
}

func bulk[T string | []byte](out []byte, arg T) []byte {
	out = append(strconv.AppendInt(append(out, '$'), int64(len(arg)), 10), "\r\n"...)
	return append(append(out, arg...), "\r\n"...)
}

// redisLocker takes a free key with SET NX PX, and releases it with releaseScript. A contended key is
// a list with one element, taken with BLPOP and returned with RPUSH. That is Redis's fastest way to
// wait, although it has no lease.
type redisLocker struct {
	*conn
	contended bool
	// wait makes each batch wait for both replicas.
	wait bool
	// longLeases makes it ask for leases of 5 minutes.
	longLeases bool
	// releases holds the commands that release the last batch, and want the replies that are due.
	releases, want []byte
}

func connectRedis(v *service, contended bool) (locker, error) {
	c, err := v.dial(v.addrs[0])
	return &redisLocker{conn: c, contended: contended, wait: v.replication == "sync", longLeases: v.longLeases}, err
}

// offer makes a contended key a list with one element.
func (l *redisLocker) offer(key string) error {
	if err := l.ask(string(command(nil, "DEL", key)), ":"); err != nil {
		return err
	}
	return l.ask(string(command(nil, "RPUSH", key, "t")), ":1\r\n")
}

// randomValue returns a lock's value as bsm/redislock makes it: 16 random bytes in Base64.
func randomValue() (value [22]byte) {
	var random [16]byte
	binary.LittleEndian.PutUint64(random[:8], rand.Uint64())
	binary.LittleEndian.PutUint64(random[8:], rand.Uint64())
	base64.RawURLEncoding.Encode(value[:], random[:])
	return value
}

func (l *redisLocker) acquire(keys []string) (token, error) {
	l.out, l.releases, l.want = l.out[:0], l.releases[:0], l.want[:0]
	millis := "30000"
	if l.longLeases {
		millis = "300000"
	}
	for _, key := range keys {
		if l.contended {
			l.out, l.releases = command(l.out, "BLPOP", key, "0"), command(l.releases, "RPUSH", key, "t")
			l.want = command(l.want, key, "t")
			continue
		}
		value := randomValue()
		l.out = bulk(bulk(append(l.out, "*6\r\n$3\r\nSET\r\n"...), key), value[:])
		l.out = bulk(append(l.out, "$2\r\nNX\r\n$2\r\nPX\r\n"...), millis)
		l.releases = bulk(bulk(append(l.releases, evalHead...), key), value[:])
		l.want = append(l.want, "+OK\r\n"...)
	}
	return nil, l.exchange(&l.out)
}

func (l *redisLocker) release(keys []string) error {
	l.want = l.want[:0]
	for range keys {
		l.want = append(l.want, ":1\r\n"...)
	}
	return l.exchange(&l.releases)
}

func (l *redisLocker) exchange(commands *[]byte) error {
	if l.wait {
		*commands, l.want = command(*commands, "WAIT", "2", "0"), append(l.want, ":2\r\n"...)
	}
	if err := l.send(*commands); err != nil {
		return err
	}
	return l.expect(l.want)
}
