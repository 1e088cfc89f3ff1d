package proxy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Postfix sends about 13 lookups for each message, with idle gaps between them, so waking up costs more than the lookup. With a
// goroutine for each connection, a lookup wakes Go's network poller twice and its monitor thread once. The event loop instead
// waits in epoll itself, and uses raw system calls, which the Go runtime does not notice.

const (
	// lingerMillis is how long the loop waits for the next request in a raw system call. It occupies one of GOMAXPROCS
	// meanwhile, but no CPU. After that time it waits in an ordinary call, so an idle agent does not wake up.
	lingerMillis = 5

	maxEvents = 64 // that one call of epoll returns
)

// An eventLoop answers the cheap lookups (inline.go) of all connections that are handed to it.
type eventLoop struct {
	epoll   int
	stopper int // an eventfd in the epoll set
	running sync.WaitGroup

	mu    sync.Mutex      // guards conns, and is held while the loop uses one of them
	conns map[int32]*conn // by descriptor
}

// startEventLoop starts the goroutine of a loop. The caller must call stop.
func startEventLoop() (*eventLoop, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll instance: %w", err)
	}
	l := &eventLoop{epoll: epoll, conns: map[int32]*conn{}}
	l.stopper, err = unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create eventfd: %w", err), unix.Close(epoll))
	}
	if err := l.watch(l.stopper); err != nil {
		return nil, errors.Join(fmt.Errorf("watch eventfd: %w", err), unix.Close(l.stopper), unix.Close(epoll))
	}
	l.running.Go(l.run)
	return l, nil
}

// stop ends the loop and waits for it. All calls of serve must have returned.
func (l *eventLoop) stop() {
	unix.Write(l.stopper, binary.NativeEndian.AppendUint64(nil, 1))
	l.running.Wait()
	unix.Close(l.stopper)
	unix.Close(l.epoll)
}

// serve hands a connection to the loop. It returns when the connection needs its own goroutine again: for another kind of
// request, for a reply that the client is slow to read, or to end. It returns at once if the loop cannot take the connection.
func (l *eventLoop) serve(c *conn) {
	// Go's network poller must not watch the socket meanwhile. Only closing a descriptor makes it let go, so the loop gets a copy.
	fd, err := duplicate(c.socket.stream)
	if err != nil {
		return
	}
	c.socket.stream.Close()
	c.socket.setStream(nil)
	if l.add(fd, c) == nil {
		<-c.socket.recall
		l.mu.Lock()
		l.removeLocked(fd)
		l.mu.Unlock()
	}
	c.socket.setStream(os.NewFile(uintptr(fd), "proxymap client"))
}

// duplicate returns a new descriptor for a stream. Like the stream's own, it is non-blocking.
func duplicate(s stream) (int, error) {
	withDescriptor, ok := s.(syscall.Conn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := withDescriptor.SyscallConn()
	if err != nil {
		return 0, err
	}
	var copied int
	var copyErr error
	err = raw.Control(func(fd uintptr) {
		copied, copyErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0)
	})
	return copied, errors.Join(err, copyErr)
}

func (l *eventLoop) watch(fd int) error {
	return unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

func (l *eventLoop) add(fd int, c *conn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.watch(fd); err != nil {
		return err
	}
	l.conns[int32(fd)] = c
	return nil
}

// removeLocked makes the loop forget a descriptor, unless it has already.
func (l *eventLoop) removeLocked(fd int) {
	if l.conns[int32(fd)] != nil {
		delete(l.conns, int32(fd))
		unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, fd, nil)
	}
}

func (l *eventLoop) run() {
	var events [maxEvents]unix.EpollEvent
	mayLinger := runtime.GOMAXPROCS(0) > 1 // Otherwise lingering would stop all other goroutines.
	for {
		for _, event := range events[:l.wait(events[:], mayLinger)] {
			if int(event.Fd) == l.stopper {
				return
			}
			l.handle(event.Fd)
		}
	}
}

// wait returns the number of events that it has stored. That is 0 after a signal, which is how the runtime preempts the loop.
func (l *eventLoop) wait(events []unix.EpollEvent, mayLinger bool) int {
	if mayLinger {
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])),
			uintptr(len(events)), lingerMillis, 0, 0)
		if errno != 0 {
			return 0
		}
		if n > 0 {
			return int(n)
		}
	}
	n, _ := unix.EpollWait(l.epoll, events, -1)
	return max(n, 0)
}

// handle serves a readable descriptor, and hands its connection back if the loop cannot do everything.
func (l *eventLoop) handle(fd int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.conns[fd]
	if c != nil && !exchange(fd, c) {
		l.removeLocked(int(fd))
		c.socket.wakeOwner()
	}
}

// exchange reads once, answers the cheap requests, and writes once. It reports whether the loop can keep the connection. Whatever
// is left remains in the connection's buffers, and an error of the socket occurs again in the connection's goroutine.
func exchange(fd int32, c *conn) bool {
	n, errno := transfer(unix.SYS_RECVFROM, fd, c.in[len(c.in):cap(c.in)], 0)
	if errno == unix.EAGAIN {
		return true
	}
	if n == 0 {
		return false
	}
	c.in = c.in[:len(c.in)+n]
	answeredAll := c.answerInline()
	c.waitingSince.Store(c.arrived.UnixNano())
	if len(c.out) > 0 {
		n, _ = transfer(unix.SYS_SENDTO, fd, c.out, unix.MSG_NOSIGNAL)
		c.out = c.out[:copy(c.out, c.out[n:])]
	}
	return answeredAll && len(c.out) == 0
}

// transfer makes a raw, non-blocking recvfrom(2) or sendto(2) call. It returns 0 bytes with an error.
func transfer(call uintptr, fd int32, buffer []byte, flags uintptr) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(call, uintptr(fd), uintptr(unsafe.Pointer(&buffer[0])), uintptr(len(buffer)),
		flags|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
