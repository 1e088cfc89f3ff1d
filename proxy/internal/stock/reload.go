package stock

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

// A ReloadWatch notices that Postfix is reloaded or stopped. It keeps an idle connection to Postfix's proxymap(8), whose processes exit at
// a reload. They also exit when a table's file has been rebuilt, which the watch cannot tell apart. It is safe for concurrent use.
type ReloadWatch struct {
	mu          sync.Mutex // guards the fields below
	idle        net.Conn   // nil unless the watch is active
	hasReloaded bool
}

// WatchReload starts a watch, which closes itself after a period, because its connection keeps an unused process from exiting. ctx limits
// only the time to connect. A watch that cannot connect notices nothing.
func WatchReload(ctx context.Context, service Forwarder, period time.Duration) *ReloadWatch {
	client, canDial := service.(*Client)
	if !canDial {
		return &ReloadWatch{}
	}
	idle, err := client.Dial(ctx)
	if err != nil {
		return &ReloadWatch{}
	}
	watch := &ReloadWatch{idle: idle}
	time.AfterFunc(period, watch.close)
	return watch
}

// HasReloaded reports whether Postfix was reloaded during the period of the watch. It does not block.
func (w *ReloadWatch) HasReloaded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.idle != nil {
		w.hasReloaded = isClosedByPeer(w.idle)
	}
	return w.hasReloaded
}

func (w *ReloadWatch) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasReloaded = isClosedByPeer(w.idle)
	w.idle.Close()
	w.idle = nil
}

// isClosedByPeer discards what has arrived on a socket, and reports whether the stream ends there.
func isClosedByPeer(conn net.Conn) bool {
	socket, isSocket := conn.(syscall.Conn)
	if !isSocket {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	isClosed := false
	err = raw.Control(func(fd uintptr) {
		var discarded [64]byte
		for {
			n, readErr := syscall.Read(int(fd), discarded[:]) // Package net has made the socket non-blocking.
			if n <= 0 {
				isClosed = readErr == nil || errors.Is(readErr, syscall.ECONNRESET)
				return
			}
		}
	})
	return err == nil && isClosed
}
