package system

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
	"github.com/caddylock/caddylock/test/environ"
)

// workerVariable makes this test binary a worker, and has the address of its test.
const workerVariable = "CADDYLOCK_TEST_WORKER"

func TestMain(m *testing.M) {
	if addr := os.Getenv(workerVariable); addr != "" {
		work(addr)
		return
	}
	environ.Isolate()
	m.Run()
}

// work echoes what the test sends, for as long as both live.
func work(addr string) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		panic(err)
	}
	_, _ = io.Copy(conn, conn)
}

func answers(worker net.Conn) bool {
	_, _ = worker.Write([]byte{0})
	_, err := worker.Read(make([]byte, 1))
	return err == nil
}

// script writes a batch file on Windows, and a shell script elsewhere. It runs the line as a child, as
// the wrappers npm, mvn and gradlew do on Windows, and then exits with 3.
func (s *server) script(line string) string {
	if runtime.GOOS == "windows" {
		return s.write("job.cmd", "@echo off\r\n"+line+"\r\nexit /b 3\r\n")
	}
	return s.write("job", "#!/bin/sh\n"+line+"\nexit 3\n")
}

func TestRunPassesExitCodeAndReleases(t *testing.T) {
	s := startServer(t)
	wantExitCode(t, 3, s.command("caddylock", "run", "k", "--", s.script("echo working")))
	s.run("caddylock", "acquire", "k", "--try")
}

// A Gradle project has a wrapper for each system, and its users type ./gradlew on all of them.
func TestRunStartsAScriptByAPathWithSlashes(t *testing.T) {
	s := startServer(t)
	for _, dir := range []string{".", "app", "./my app"} {
		sandbox.Must(t, os.MkdirAll(filepath.Join(s.dir, dir), 0o700))
		s.write(dir+"/gradlew", "#!/bin/sh\necho \"$LOCK_KEY $1 $0\"\n")
		s.write(dir+"/gradlew.bat", "@echo %LOCK_KEY% %1 %~0\r\n")
		// Wine's cmd.exe accepts slashes, so the script also prints the name by which it was called.
		want := "k a/b " + filepath.FromSlash(dir+"/gradlew")
		got := s.run("caddylock", "run", "k", "--", dir+"/gradlew", "a/b")
		if strings.TrimSuffix(got, ".bat") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProgramOfAScriptEndsBeforeTheNextHolder(t *testing.T) {
	for name, c := range map[string]struct {
		flag string
		kill bool
	}{
		"at the time limit":  {flag: "--at-most=15s"},
		"when run is killed": {flag: "--lease=10s", kill: true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.kill && runtime.GOOS == "windows" {
				t.Skip("on Windows, the command outlives a killed run")
			}
			s := startServer(t)
			self, err := os.Executable()
			sandbox.Must(t, err)
			listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			sandbox.Must(t, err)
			defer listener.Close()
			sandbox.Must(t, listener.SetDeadline(time.Now().Add(time.Minute)))

			run := s.command("caddylock", "run", "k", c.flag, "--", s.script(`"`+self+`"`))
			run.Env = append(run.Env, fmt.Sprint(workerVariable, "=", listener.Addr()))
			run.Stderr = t.Output()
			sandbox.Must(t, run.Start())
			defer func() { _ = run.Wait() }()
			worker, err := listener.Accept()
			sandbox.Must(t, err)
			defer worker.Close()
			if !answers(worker) {
				t.Fatal("the worker does not answer under its own lock")
			}

			if c.kill {
				sandbox.Must(t, run.Process.Kill())
			}
			s.run("caddylock", "acquire", "k", "--wait=5m")
			if answers(worker) {
				t.Error("the worker still runs under the next holder")
			}
		})
	}
}
