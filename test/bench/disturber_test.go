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
	cmd := exec.Command("nice", "-n", "19", testBinary(b))
	cmd.Stderr = os.Stderr
	in, out := startChild(b, cmd, roleDisturber, addr, disturbanceVariable+"="+n.name)
	b.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	return &disturber{b, in, json.NewDecoder(out)}
}

// toggle starts the disturbance and waits until it is ready, or stops it and returns its tally.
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
