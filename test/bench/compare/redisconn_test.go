package main

import (
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/caddylock/caddylock/internal/load"
)

// Counting rejected commands as pairs would inflate Redis's figures.
func TestRedisConnRejectsWrongReplies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		queue    bool
		standbys int
		replies  []string
	}{
		"held by another":        {replies: []string{"$-1"}},
		"an error":               {replies: []string{"-LOADING Redis is loading the dataset in memory"}},
		"released by another":    {replies: []string{"+OK", ":0"}},
		"more than was asked":    {replies: []string{"+OK\r\n+OK"}},
		"no token":               {queue: true, replies: []string{":1", "*-1"}},
		"two tokens":             {queue: true, replies: []string{":1", blpopReply, ":2"}},
		"acquire not replicated": {standbys: 2, replies: []string{"+OK", ":1"}},
		"release not replicated": {standbys: 2, replies: []string{"+OK", ":2", ":1", ":0"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := pairWith(t, c.queue, c.standbys, c.replies); err == nil || errors.Is(err, io.EOF) {
				t.Errorf("replies %q: got %v, want an error about the last reply", c.replies, err)
			}
		})
	}
}

// blpopReply grants token 41 for the key that pairWith uses.
const blpopReply = "*2\r\n$16\r\n0000/0000000/000\r\n$2\r\n41"

func TestRedisConnSendsDocumentedCommands(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		queue    bool
		standbys int
		replies  []string
		want     []string
	}{
		"a lock": {
			replies: []string{"+OK", ":1"},
			want:    []string{"SET 0000/0000000/000 TOKEN NX PX 600000", "EVALSHA hash 1 0000/0000000/000 TOKEN"},
		},
		"a queue": {
			queue: true, replies: []string{":1", blpopReply, ":1"},
			want: []string{"EVALSHA hash 1 0000/0000000/000", "BLPOP 0000/0000000/000 0", "RPUSH 0000/0000000/000 42"},
		},
		"a replicated lock": {
			standbys: 2, replies: []string{"+OK", ":2", ":1", ":2"},
			want: []string{
				"SET 0000/0000000/000 TOKEN NX PX 600000", "WAIT 2 0",
				"EVALSHA hash 1 0000/0000000/000 TOKEN", "WAIT 2 0",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := pairWith(t, c.queue, c.standbys, c.replies)
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("Redis was sent %q, want %q", got, c.want)
			}
		})
	}
}

// Garbage collection in the load generator would take CPU time from Redis.
func TestRedisConnDoesNotAllocate(t *testing.T) {
	c, err := newRedisConn(&cannedRedis{replies: []string{"$4\r\nhash\r\n"}}, false, 0)
	if err != nil {
		t.Fatal(err)
	}
	c.Conn = &cannedRedis{replies: []string{"+OK\r\n", ":1\r\n"}}
	acquire, answer := []byte("A 600 0 key\n"), make([]byte, 100)
	allocations := testing.AllocsPerRun(100, func() {
		_, _ = c.Write(acquire)
		n, _ := c.Read(answer)
		answer[0] = 'R'
		_, _ = c.Write(answer[:n])
		if n, err = c.Read(answer); err != nil || answer[0] != 'R' {
			t.Fatalf("release: got %q, %v, want R", answer[:n], err)
		}
	})
	if allocations > 0 {
		t.Errorf("a pair allocates %v times", allocations)
	}
}

// cannedRedis ignores commands and cycles through fixed replies.
type cannedRedis struct {
	net.Conn
	replies []string
	given   int
}

func (r *cannedRedis) Write(p []byte) (int, error) { return len(p), nil }

func (r *cannedRedis) Read(p []byte) (int, error) {
	r.given++
	return copy(p, r.replies[(r.given-1)%len(r.replies)]), nil
}

// pairWith makes one pair against a fake Redis that sends the given replies, one per command. It
// returns the commands, with TOKEN in place of the random token.
func pairWith(t *testing.T, queue bool, standbys int, replies []string) (commands []string, err error) {
	t.Helper()
	ours, theirs := net.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer theirs.Close()
		in := redcon.NewReader(theirs)
		for _, reply := range append([]string{"$4\r\nhash"}, replies...) {
			command, err := in.ReadCommand()
			if err != nil {
				return
			}
			var words []string
			for _, word := range command.Args {
				words = append(words, string(word))
			}
			commands = append(commands, strings.Join(words, " "))
			_, _ = io.WriteString(theirs, reply+"\r\n")
		}
	}()
	defer ours.Close()
	c, err := newRedisConn(ours, queue, standbys)
	if err != nil {
		t.Fatal(err)
	}
	first := c.token + 1
	conn, err := load.NewConn(c, load.ConnConfig{Slots: 1, Lease: lease})
	if err != nil {
		t.Fatal(err)
	}
	var pairs load.Pairs
	pairs.Stop() // after the first one
	err = conn.Run(&pairs)
	ours.Close()
	<-ended
	for i, command := range commands {
		commands[i] = strings.ReplaceAll(command, strconv.FormatUint(first, 10), "TOKEN")
	}
	return commands[1:], err
}
