package master

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"syscall"

	"postraft/proxy/internal/nonblock"
)

// A Status is the status socket, on which a process tells master(8) whether it is available.
type Status struct {
	file       *os.File
	pid        int
	generation uint32
	done       chan struct{}
}

const (
	statusTaken = 0
	statusAvail = 1
)

// newStatus returns a Status for file, which must be in non-blocking mode.
func newStatus(file *os.File, pid int, generation uint32) *Status {
	s := &Status{file: file, pid: pid, generation: generation, done: make(chan struct{})}
	go s.watch()
	return s
}

// watch returns when master(8) closes its end of the socket, or when Close is called.
func (s *Status) watch() {
	defer close(s.done)
	var ignored [64]byte // master(8) never writes
	for {
		if _, err := s.file.Read(ignored[:]); err != nil {
			return
		}
	}
}

// Done returns a channel that is closed when this process must finish: after postfix reload, after postfix stop, or
// when master(8) has ended.
func (s *Status) Done() <-chan struct{} { return s.done }

// IsDone reports whether this process must finish. It asks the socket, so unlike Done it never lags behind master(8).
func (s *Status) IsDone() bool {
	err := nonblock.WithDescriptor(s.file, func(fd int) error {
		_, _, err := syscall.Recvfrom(fd, make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		return err
	})
	return !errors.Is(err, syscall.EAGAIN)
}

// ReportServed tells master(8) that the process has done its first piece of work, with TAKEN and then AVAIL. Between
// the two, master(8) may start another process of the service if the process limit allows.
func (s *Status) ReportServed() error {
	for _, state := range []uint32{statusTaken, statusAvail} {
		if err := s.report(state); err != nil {
			return err
		}
	}
	return nil
}

// report sends a status message, which is three C ints, in one write.
func (s *Status) report(state uint32) error {
	var msg [12]byte
	binary.NativeEndian.PutUint32(msg[0:], uint32(s.pid))
	binary.NativeEndian.PutUint32(msg[4:], s.generation)
	binary.NativeEndian.PutUint32(msg[8:], state)
	if _, err := s.file.Write(msg[:]); err != nil {
		return fmt.Errorf("report status to master: %w", err)
	}
	return nil
}

// Close closes the socket. The channel of Done is closed when it returns.
func (s *Status) Close() error {
	err := s.file.Close()
	<-s.done
	return err
}
