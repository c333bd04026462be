package caddymodule

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// guarded is a configuration with a guard and TLS at an address.
func guarded(t *testing.T, addr, guardOptions string) string {
	t.Helper()
	config := configFile(t, "testdata/tls-internal.caddyfile", ":7301", addr, ":7443", portOf(clustertest.FreeAddr(t)),
		"lock_guard", "lock_guard {\n"+guardOptions+"\n}")
	return strings.Replace(config, "{\n", "{\n\tadmin off\n", 1)
}

// trusting is what a client of it needs.
func trusting(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{RootCAs: internalCA(t, os.Getenv("XDG_DATA_HOME")), ServerName: serverName}
}

func TestTheGuardDropsClientsThatConnectAndStaySilent(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "handshake_timeout 200ms"))
	proved := speakTLS(t, addr, trusting(t))
	speak(t, addr).wantClosed()
	proved.expect("P", "P") // it was silent for as long
}

func TestTheGuardDropsClientsThatStopInTheHandshake(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "handshake_timeout 200ms"))
	s := speak(t, addr)
	if _, err := s.conn.Write([]byte{22, 3, 1, 1, 0, 1}); err != nil {
		t.Fatal(err)
	}
	s.wantClosed()
}

func TestSilentClientsDoNotShutOthersOut(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "handshake_timeout 10m\nmax_connections 8"))
	config := trusting(t)
	holder := speakTLS(t, addr, config)
	token := holder.acquire("k", "60")
	for range 40 {
		speak(t, addr)
	}
	wantLocks(speakTLS(t, addr, config))
	holder.wantHeld("k", token)
}

func TestTheGuardKeepsToItsMostConnections(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "max_connections 3"))
	config := trusting(t)
	var in []*speaker
	for range 3 {
		in = append(in, speakTLS(t, addr, config))
	}
	if conn, err := dialTLS(addr, config); err == nil {
		_ = conn.Close()
		t.Error("a fourth connection is let in")
	}
	for _, s := range in {
		s.expect("P", "P")
	}
	_ = in[0].conn.Close()
	speakTLS(t, addr, config).expect("P", "P")
}

func TestTheServersLastWordArrivesBeforeTheEnd(t *testing.T) {
	plainAddr, tlsAddr := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	config := guarded(t, tlsAddr, "")
	run(t, strings.Replace(config, "layer4 {", "layer4 {\n"+plainAddr+" {\nroute {\nlock\n}\n}\n", 1))
	for how, s := range map[string]*speaker{
		"in the clear": speak(t, plainAddr),
		"with TLS":     speakTLS(t, tlsAddr, trusting(t)),
	} {
		if got := s.ask("what?"); !strings.HasPrefix(got, "E malformed ") {
			t.Errorf("%s, nonsense is answered by %q", how, got)
		}
		if _, err := s.next(); !errors.Is(err, io.EOF) {
			t.Errorf("%s, the connection ends with %v, want it to be closed in good order", how, err)
		}
	}
}
