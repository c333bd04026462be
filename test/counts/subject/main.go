// Subject is the program whose work package counts measures. It is also built against the recorded
// commit, so it may use only the released API.
//
//	subject on|fsync|sync|quorum DIRECTORY   runs a node, or all nodes of a cluster
//	subject client ADDRESS                   runs the Go client
//
// It prints the server's address when it is ready. Each byte of its input is a number of pairs for the
// client to make, which a node ignores. It then sets a mark and echoes the byte. The marks end and
// begin windows in turn. It exits when its input closes.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"syscall"

	"github.com/caddylock/caddylock/client"
)

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); !errors.Is(err, io.EOF) {
		log.Fatal("subject: ", err)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("write a mode and a directory, or client and an address")
	}
	if args[0] == "client" {
		return runClient(args[1])
	}
	addr, err := startNodes(args[0], args[1])
	if err != nil {
		return err
	}
	return obey(addr, func() error { return nil })
}

func runClient(addr string) error {
	runtime.GOMAXPROCS(1) // On more cores, the reader sometimes finds a reply without waiting for it.
	locks, err := client.New([]string{addr}, client.WithUnavailableAfter(patience))
	if err != nil {
		return err
	}
	return obey(addr, func() error {
		lock, err := locks.Acquire(context.Background(), "orders/42")
		if err != nil {
			return err
		}
		return lock.Release(context.Background())
	})
}

// obey answers the bytes of the input. It does little, because its work is counted too.
func obey(addr string, pair func() error) error {
	fmt.Println(addr)
	pairs := make([]byte, 1)
	for inWindow := true; ; inWindow = !inWindow {
		if _, err := os.Stdin.Read(pairs); err != nil {
			return err
		}
		for range pairs[0] {
			if err := pair(); err != nil {
				return err
			}
		}
		if inWindow {
			endWindow()
		} else {
			beginWindow()
		}
		syscall.Getppid() // the mark in the trace of system calls
		if _, err := os.Stdout.Write(pairs); err != nil {
			return err
		}
	}
}

// Callgrind resets its counts at beginWindow, and writes them at endWindow. Both are empty, because
// it can mistake a return to a function for another call of it.

//go:noinline
func beginWindow() {}

//go:noinline
func endWindow() {}
