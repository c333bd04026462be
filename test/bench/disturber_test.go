package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"testing"
)

const roleDisturber = "disturber"

// serveDisturbance is the main function of the disturbing process. Lines on stdin alternately start
// and stop the disturbance. It replies to a start when it is ready, and to a stop with its tally.
func serveDisturbance() {
	replies := json.NewEncoder(os.Stdout)
	i := slices.IndexFunc(neighbours, func(n neighbour) bool { return n.name == os.Getenv(disturbanceVariable) })
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			lines.Scan()
			cancel()
		}()
		counts, err := neighbours[i].disturb(ctx, os.Getenv(addressVariable), func() { _ = replies.Encode(tally{}) })
		if err == nil {
			<-ctx.Done()
			err = replies.Encode(counts)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "disturbing:", err)
			os.Exit(1)
		}
	}
}

// disturber controls the disturbing process. That process has the lowest priority, because a real
// misbehaving client would run on another machine.
type disturber struct {
	b   *testing.B
	in  io.WriteCloser
	out *json.Decoder
}

func startDisturber(b *testing.B, n *neighbour, addr string) *disturber {
	b.Helper()
	binary, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.Command("nice", "-n", "19", binary)
	cmd.Env = append(os.Environ(), roleVariable+"="+roleDisturber, addressVariable+"="+addr, disturbanceVariable+"="+n.name)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	return &disturber{b, in, json.NewDecoder(out)}
}

// begin starts the disturbance and waits until it is ready.
func (d *disturber) begin() {
	d.b.Helper()
	d.toggle()
}

// end stops the disturbance and returns its tally.
func (d *disturber) end() tally {
	d.b.Helper()
	return d.toggle()
}

func (d *disturber) toggle() (counts tally) {
	d.b.Helper()
	_, err := io.WriteString(d.in, "\n")
	if err == nil {
		err = d.out.Decode(&counts)
	}
	if err != nil {
		d.b.Fatalf("disturbing: %v", err)
	}
	return counts
}
