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

// serveDisturbance disturbs a server between every two lines of the input. It answers the
// first one when that has begun, and the second one by what was done.
func serveDisturbance() {
	answers := json.NewEncoder(os.Stdout)
	i := slices.IndexFunc(neighbours, func(n neighbour) bool { return n.name == os.Getenv(disturbanceVariable) })
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			lines.Scan()
			cancel()
		}()
		counts, err := neighbours[i].disturb(ctx, os.Getenv(addressVariable), func() { _ = answers.Encode(tally{}) })
		if err == nil {
			<-ctx.Done()
			err = answers.Encode(counts)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "disturbing:", err)
			os.Exit(1)
		}
	}
}

// disturber is the process that disturbs. It has the lowest priority: a real one has a
// machine of its own.
type disturber struct {
	b    *testing.B
	in   io.WriteCloser
	said *json.Decoder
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

// begin returns when the server is being disturbed.
func (d *disturber) begin() {
	d.b.Helper()
	d.ask()
}

// end returns what was done.
func (d *disturber) end() tally {
	d.b.Helper()
	return d.ask()
}

func (d *disturber) ask() (counts tally) {
	d.b.Helper()
	_, err := io.WriteString(d.in, "\n")
	if err == nil {
		err = d.said.Decode(&counts)
	}
	if err != nil {
		d.b.Fatalf("disturbing: %v", err)
	}
	return counts
}
