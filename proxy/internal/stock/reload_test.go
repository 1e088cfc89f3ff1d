package stock_test

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"postraft/dict/testkit"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
)

// startWatch returns a watch for one minute, and the end of its connection that the service's process has. The context of the watch has
// ended, and the process has sent its greeting.
func startWatch(t *testing.T) (*stock.ReloadWatch, *os.File) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	near := os.NewFile(uintptr(pair[0]), "agent")
	defer near.Close()
	process := os.NewFile(uintptr(pair[1]), "proxymap")
	if _, err := io.WriteString(process, wire.Announcement); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client := &stock.Client{Dial: func(context.Context) (net.Conn, error) { return net.FileConn(near) }}
	return stock.WatchReload(ctx, client, time.Minute), process
}

// TestReloadWatch_Exit ensures that only the exit of the service's process counts as a reload, and not its greeting.
func TestReloadWatch_Exit(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		watch, process := startWatch(t)
		if watch.HasReloaded() {
			t.Error("a running process counts as a reload")
		}
		process.Close()
		if !watch.HasReloaded() {
			t.Error("the exit was not noticed")
		}
	})
}

// TestReloadWatch_Period ensures that a watch remembers a reload after its period, and then releases the process.
func TestReloadWatch_Period(t *testing.T) {
	testkit.InBubble(t, func(t *testing.T) {
		reloaded, exited := startWatch(t)
		exited.Close()
		quiet, running := startWatch(t)
		defer running.Close()

		time.Sleep(2 * time.Minute)
		if !reloaded.HasReloaded() || quiet.HasReloaded() {
			t.Errorf("got %v with a reload, and %v without", reloaded.HasReloaded(), quiet.HasReloaded())
		}
		if _, err := io.WriteString(running, "x"); err == nil {
			t.Error("the connection is still open")
		}
	})
}

// TestReloadWatch_NoConnection ensures that a failure to connect does not count as a reload.
func TestReloadWatch_NoConnection(t *testing.T) {
	client := &stock.Client{Dial: func(context.Context) (net.Conn, error) { return nil, net.ErrClosed }}
	if stock.WatchReload(t.Context(), client, time.Minute).HasReloaded() {
		t.Error("it counts as a reload")
	}
}
