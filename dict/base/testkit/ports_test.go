package testkit

import (
	"net"
	"os"
	"testing"
)

// TestFreePorts ensures that a port is not given out twice, and that its reservation leaves no file.
func TestFreePorts(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Chdir(temporary)

	first := FreePorts(t, 2)
	if reservePort(t, first) || reservePort(t, first+1) {
		t.Error("a port was reserved twice")
	}
	if files, err := os.ReadDir(temporary); err != nil || len(files) > 0 {
		t.Errorf("the temporary directory has %v, %v", files, err)
	}
}

// TestReservePort_InUse ensures that a port on which another program listens is not given out.
func TestReservePort_InUse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if reservePort(t, listener.Addr().(*net.TCPAddr).Port) {
		t.Error("a port with a listener was reserved")
	}
}
