// Package fsutil has the file system helpers that several of the agent's components share.
package fsutil

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"postraft/ops/api"
)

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
		return nil, errors.New("a file that is no socket is in the way")
	}

	// The listener knows only this name, so it cannot remove the final one.
	temporary := path[:min(len(path), MaxSocketPath-1)] + "~"
	listener, err := ListenUnix(temporary, mode)
	if err != nil {
		return nil, err
	}
	// Lchown does not follow a symbolic link, which another user may have placed there.
	if err := os.Lchown(temporary, -1, gid); err != nil {
		listener.Close()
		return nil, err
	}
	if err := os.Rename(temporary, path); err != nil {
		listener.Close()
		return nil, err
	}
	return listener, nil
}

func checkNoListener(path string) error {
	conn, err := net.DialTimeout("unix", path, probeTimeout)
	if err != nil {
		return nil
	}
	conn.Close()
	return errors.New("another process is listening there")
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

// CheckWritable returns an error of the kind api.Config if this process cannot create files in dir.
func CheckWritable(dir string) error {
	err := unix.Access(dir, unix.W_OK|unix.X_OK)
	if errors.Is(err, unix.EROFS) {
		return ReadOnlyError(dir)
	}
	if err != nil {
		return api.Errorf(api.Config, "cannot write to %s: %v", dir, err).
			Advise("create the directory, and make the agent's user its owner")
	}
	return nil
}

// ReadOnlyError returns the error for a directory on a read-only file system. The usual cause is the
// sandbox of the agent's systemd unit.
func ReadOnlyError(dir string) error {
	return api.Errorf(api.Config, "cannot write to %s: it is read-only for the agent", dir).
		Advise("its systemd unit needs ReadWritePaths=-%s, see DIRECTORIES UNDER SYSTEMD in postraft.cf(5)", dir)
}

// Unchanged reports whether two results of os.Stat describe the same file with the same size and
// modification time. Nil stands for a file that does not exist.
func Unchanged(before, after fs.FileInfo) bool {
	if before == nil || after == nil {
		return before == nil && after == nil
	}
	return os.SameFile(before, after) && before.Size() == after.Size() && before.ModTime().Equal(after.ModTime())
}
