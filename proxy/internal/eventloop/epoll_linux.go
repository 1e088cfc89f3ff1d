package eventloop

// This file wraps epoll(7). While the loop is busy, it waits in a raw system call: the Go runtime takes no notice of that, and so wakes
// none of its own threads. In return, a raw call keeps one of GOMAXPROCS for itself, so it must not block for long.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// rawWaitMillis is how long an epoller waits in a raw system call. After that time it waits in an ordinary call without a
	// timeout, so an idle agent does not wake up.
	rawWaitMillis = 5

	// maxEvents is how many events one wait can return.
	maxEvents = 64

	// upstreamMark is stored in EpollEvent.Pad, which the kernel returns unchanged with each event.
	upstreamMark = 1
)

// An epoller waits until descriptors are readable. Only one goroutine may call wait.
type epoller struct {
	epollFD     int
	interruptFD int  // an eventfd that is always watched
	mayWaitRaw  bool // false if GOMAXPROCS is 1, because a raw wait would then stop all other goroutines
	events      [maxEvents]unix.EpollEvent
}

// newEpoller returns an epoller that the caller must close.
func newEpoller() (*epoller, error) {
	epollFD, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll instance: %w", err)
	}
	interruptFD, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create eventfd: %w", err), unix.Close(epollFD))
	}
	p := &epoller{
		epollFD:     epollFD,
		interruptFD: interruptFD,
		mayWaitRaw:  runtime.GOMAXPROCS(0) > 1,
	}
	if err := p.watch(interruptFD); err != nil {
		p.close()
		return nil, fmt.Errorf("watch eventfd: %w", err)
	}
	return p, nil
}

// close frees the epoller's own descriptors. No call of wait may be running.
func (p *epoller) close() {
	unix.Close(p.interruptFD)
	unix.Close(p.epollFD)
}

// watch makes wait report a descriptor for as long as it is readable.
func (p *epoller) watch(fd int) error {
	return unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

// watchUpstream makes wait report a descriptor once whenever data arrives, until its socket is closed.
//
// The registration belongs to the socket, and so survives when nonblock.Detach gives the socket another descriptor. Its events then have
// an outdated number, which may belong to a client by now. The mark keeps the loop from mistaking them for input from that client.
func (p *epoller) watchUpstream(fd int) error {
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(fd), Pad: upstreamMark}
	err := unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_ADD, fd, &event)
	if errors.Is(err, unix.EEXIST) {
		return nil // The same socket is already watched under this number.
	}
	return err
}

func isFromUpstream(event unix.EpollEvent) bool {
	return event.Pad == upstreamMark
}

// unwatch undoes watch. It cannot fail for a descriptor that is open and watched.
func (p *epoller) unwatch(fd int) {
	unix.EpollCtl(p.epollFD, unix.EPOLL_CTL_DEL, fd, nil)
}

// interrupt makes the current and all later calls of wait return an event for which isInterrupt is true.
func (p *epoller) interrupt() {
	unix.Write(p.interruptFD, binary.NativeEndian.AppendUint64(nil, 1))
}

func (p *epoller) isInterrupt(event unix.EpollEvent) bool {
	return int(event.Fd) == p.interruptFD
}

// wait blocks until a descriptor is readable. The events are valid until the next call.
//
// wait returns no events when a signal arrives. The runtime sends one to preempt the goroutine, so that is not an error.
func (p *epoller) wait() []unix.EpollEvent {
	if p.mayWaitRaw {
		n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.epollFD), uintptr(unsafe.Pointer(&p.events[0])),
			maxEvents, rawWaitMillis, 0, 0)
		if errno != 0 {
			return nil
		}
		if n > 0 {
			return p.events[:n]
		}
	}
	const noTimeout = -1
	n, err := unix.EpollWait(p.epollFD, p.events[:], noTimeout)
	if err != nil {
		return nil
	}
	return p.events[:n]
}
