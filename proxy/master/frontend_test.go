package master

import (
	"errors"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// TestFrontEnd_EndIfOld_Exited ensures that the settings of a front end are out of date as soon as it has exited, however young
// it was, and before the agent has read the end of the link.
func TestFrontEnd_EndIfOld_Exited(t *testing.T) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[1])
	file := os.NewFile(uintptr(pair[0]), "link")
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	front := &FrontEnd{link: link{conn: conn.(*net.UnixConn)}, connected: time.Now().Add(time.Hour)}

	if front.EndIfOld() {
		t.Error("a young front end was ended")
	}
	if err := unix.Shutdown(pair[1], unix.SHUT_RDWR); err != nil {
		t.Fatal(err)
	}
	if !front.EndIfOld() {
		t.Error("the settings of a front end that has exited still count")
	}
}

// TestFrontEnd_DialStock_Stopped ensures that no caller waits longer than linkTimeout for a stopped front end, however many there are.
func TestFrontEnd_DialStock_Stopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		front := newFrontEnd(nil, nil)
		began := time.Now()
		var dialing sync.WaitGroup
		for range 3 {
			dialing.Go(func() {
				if _, err := front.DialStock(t.Context()); !errors.Is(err, errUnresponsive) {
					t.Errorf("got %v", err)
				}
			})
		}
		dialing.Wait()
		if took := time.Since(began); took != linkTimeout {
			t.Errorf("the callers have waited %v", took)
		}
	})
}
