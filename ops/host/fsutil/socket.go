package fsutil

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// ErrListening says that a socket is in use.
var ErrListening = errors.New("another process is listening there")

// probeTimeout limits the check whether an existing socket is still in use.
const probeTimeout = time.Second

// MaxSocketPath is the maximum length of the path of a Unix socket.
const MaxSocketPath = 107

// ListenUnix listens on a unix stream socket with the given mode. It replaces a socket that a dead
// process has left behind, but fails if another process still accepts connections there.
func ListenUnix(path string, mode os.FileMode) (net.Listener, error) {
	if err := removeStaleSocket(path); err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := chmodSocket(path, mode); err != nil {
		listener.Close()
		return nil, err
	}
	return listener, nil
}

// ListenUnixInPlace is ListenUnix for a path that must exist at all times. It replaces the previous socket in one step, and closing the
// listener leaves the socket behind. The socket gets the group gid, unless that is -1.
func ListenUnixInPlace(path string, mode os.FileMode, gid int) (net.Listener, error) {
	if err := checkNoListener(path); err != nil {
		return nil, err
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != os.ModeSocket {
		return nil, errors.New("the file exists and is not a socket; remove it, or choose another path")
	}

	// Close removes the name under which a listener was created, so the socket survives under its final name. The longest possible path
	// loses its last character to make room for the suffix.
	temporary := path[:min(len(path), MaxSocketPath-1)] + "~"
	listener, err := ListenUnix(temporary, mode)
	if err != nil {
		return nil, err
	}
	if err := setGroup(temporary, gid); err != nil {
		listener.Close()
		return nil, err
	}
	if err := os.Rename(temporary, path); err != nil {
		listener.Close()
		return nil, err
	}
	return listener, nil
}

// setGroup gives a file the group gid. For -1 it makes no system call, because postraft.service forbids even a chown(2) that changes
// nothing.
func setGroup(path string, gid int) error {
	if gid == -1 {
		return nil
	}
	// Lchown does not follow a symbolic link, which another user may have placed there.
	return os.Lchown(path, -1, gid)
}

func checkNoListener(path string) error {
	conn, err := net.DialTimeout("unix", path, probeTimeout)
	if err != nil {
		return nil
	}
	conn.Close()
	return ErrListening
}

// removeStaleSocket removes path if it is a socket on which nobody listens.
func removeStaleSocket(path string) error {
	if err := checkNoListener(path); err != nil {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type() != os.ModeSocket {
		return nil // there is no socket; Listen reports any other obstacle
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("remove stale socket: %w", err)
	}
	return nil
}
