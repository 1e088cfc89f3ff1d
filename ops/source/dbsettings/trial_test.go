package dbsettings

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/ops/source"
)

// startRefusingServer returns the address of a MySQL server that denies access to every client, and the count of those.
func startRefusingServer(t *testing.T) (address string, clients *atomic.Int64) {
	const accessDenied = "\x0f\x00\x00\x00" + "\xff\x15\x04#28000denied" // the header of a packet, and the error 1045
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	clients = new(atomic.Int64)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			clients.Add(1)
			conn.Write([]byte(accessDenied))
			conn.Close()
		}
	})
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})
	return listener.Addr().String(), clients
}

// TestTester_RefusedLogin ensures that each login is tried once, however many sources and fallback copies have it.
func TestTester_RefusedLogin(t *testing.T) {
	address, clients := startRefusingServer(t)
	var candidates []source.Source
	for _, password := range []string{"first", "second"} {
		for _, name := range []string{"mysql:/a.cf.postraft", "mysql:/b.cf.postraft", "fallback:mysql:/c.cf"} {
			candidate, err := source.Parse(name)
			if err != nil {
				t.Fatal(err)
			}
			candidate.Text = firstOriginal + "dump_query = SELECT 1, 2\nhosts = " + address + "\npassword = " + password + "\n"
			candidates = append(candidates, candidate)
		}
	}

	for i, err := range new(Tester).Test(t.Context(), candidates) {
		if !errors.Is(err, source.ErrLoginRefused) {
			t.Errorf("%s: got the error %v", candidates[i], err)
		}
	}
	if got := clients.Load(); got != 2 {
		t.Errorf("%d logins, want 2", got)
	}
}
