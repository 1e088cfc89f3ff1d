package nonblock

// Receive and Send make raw system calls, of which the Go runtime takes no notice. An ordinary call would wake the runtime's monitor
// thread, which costs more than a lookup. Raw calls are safe here, because these never block.

import (
	"io"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Detach takes a stream from Go's network poller. That poller watches a descriptor until it is closed, so Detach duplicates the
// descriptor and closes the stream. After an error the stream is still open.
func Detach(stream Stream) (*Socket, error) {
	var fd int
	err := WithDescriptor(stream, func(original int) (err error) {
		fd, err = unix.FcntlInt(uintptr(original), unix.F_DUPFD_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	stream.Close()
	return &Socket{fd: fd}, nil
}

// Receive reads into a buffer, which must not be empty. It returns ErrWouldBlock if no data has arrived, and io.EOF at the end.
func (s *Socket) Receive(buffer []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(s.fd), uintptr(unsafe.Pointer(&buffer[0])), uintptr(len(buffer)),
		unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errorOf(errno)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return int(n), nil
}

// Send writes data, which must not be empty, and returns how much it has written. It returns ErrWouldBlock if the rest does not fit
// into the socket's buffer.
func (s *Socket) Send(data []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(s.fd), uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)),
		unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	if errno != 0 {
		return 0, errorOf(errno)
	}
	if int(n) < len(data) {
		return int(n), ErrWouldBlock
	}
	return int(n), nil
}

func errorOf(errno unix.Errno) error {
	if errno == unix.EAGAIN {
		return ErrWouldBlock
	}
	return errno
}
