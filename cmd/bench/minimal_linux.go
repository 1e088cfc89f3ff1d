package main

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// serveOnOneThread answers the clients of a listening socket. The system calls for a request are raw, so that they cost what they would in C.
func serveOnOneThread(listener int, tables minimalTables) error {
	poller, err := unix.EpollCreate1(0)
	if err != nil {
		return err
	}
	if err := watch(poller, listener); err != nil {
		return err
	}

	var events [64]unix.EpollEvent
	var request [4096]byte
	var reply []byte
	for {
		const noTimeout = ^uintptr(0)
		ready, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(poller), uintptr(unsafe.Pointer(&events)), uintptr(len(events)),
			noTimeout, 0, 0)
		if errno != 0 {
			continue // The Go runtime has sent a signal.
		}
		for _, event := range events[:ready] {
			if int(event.Fd) == listener {
				if err := accept(poller, listener); err != nil {
					return err
				}
				continue
			}
			client := uintptr(event.Fd)
			size, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, client, uintptr(unsafe.Pointer(&request)), uintptr(len(request)), 0, 0, 0)
			if errno != 0 || size == 0 {
				unix.Close(int(client))
				continue
			}
			reply = tables.appendReply(reply[:0], request[:size])
			unix.RawSyscall6(unix.SYS_SENDTO, client, uintptr(unsafe.Pointer(&reply[0])), uintptr(len(reply)), unix.MSG_NOSIGNAL, 0, 0)
		}
	}
}

func accept(poller, listener int) error {
	client, _, err := unix.Accept(listener)
	if err != nil {
		return err
	}
	unix.Write(client, []byte("protocol\x00proxymap_protocol\x00\x00")) // If the client is gone, the next read fails.
	return watch(poller, client)
}

func watch(poller, fd int) error {
	return unix.EpollCtl(poller, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}
