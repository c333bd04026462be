package neterr

import (
	"net"
	"testing"
)

func TestErrorsOfRealSocketsAreRecognized(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	client, err := net.Dial("tcp", listener.Addr().String())
	must(err)
	defer client.Close()
	server, err := listener.AcceptTCP()
	must(err)

	// The open connection keeps other tests from getting the port.
	must(listener.Close())
	_, err = net.Dial("tcp", listener.Addr().String())
	if !IsRefused(err) || IsReset(err) {
		t.Errorf("dialing a closed port: %v does not count as a refusal alone", err)
	}

	must(server.SetLinger(0))
	must(server.Close())
	_, err = client.Read(make([]byte, 1))
	if !IsReset(err) || IsRefused(err) {
		t.Errorf("reading after a reset: %v does not count as a reset alone", err)
	}
}
