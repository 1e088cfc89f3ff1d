package master

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// TestStatus_IsDone ensures that the end of the status socket is known at once.
func TestStatus_IsDone(t *testing.T) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[1])
	if err := unix.SetNonblock(pair[0], true); err != nil {
		t.Fatal(err)
	}
	status := newStatus(os.NewFile(uintptr(pair[0]), "status"), os.Getpid(), 1)
	defer status.Close()

	if status.IsDone() {
		t.Error("the process must finish although master(8) has the socket open")
	}
	if err := unix.Shutdown(pair[1], unix.SHUT_RDWR); err != nil {
		t.Fatal(err)
	}
	if !status.IsDone() {
		t.Error("the process may go on although master(8) has ended the connection")
	}
	<-status.Done()
}
