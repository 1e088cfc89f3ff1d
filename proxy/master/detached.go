package master

// A front end is the process that master(8) starts for the proxymap service, and that hands its socket to the agent. It is detached while
// it runs without an agent. If it looks in the wrong directory, or SELinux keeps it out, the agent never hears of it, and could not tell
// that relay from an idle one.
//
// So a detached front end describes itself in a file in Postfix's queue, such as pid/postraft-detached.proxymap. The file counts only while
// its writer holds a lock on it, which ends with the process. Only root can take that lock, and every user can test it.

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// maxDetachedSize is the number of bytes that ReadDetached accepts.
const maxDetachedSize = 8 << 10

// Detached describes a front end that has found no agent.
type Detached struct {
	RunDir     string `json:"run_dir"`     // where it has looked, as an absolute path
	HasStandby bool   `json:"has_standby"` // it answers from the agent's copy of the tables on disk
}

func detachedPath(queueDir, service string) string {
	return filepath.Join(queueDir, "pid", "postraft-detached."+filepath.Base(service))
}

// Announce makes ReadDetached return d in other processes, until this one exits or closes the result.
func (d Detached) Announce(queueDir, service string) (io.Closer, error) {
	// The file is created again, because the previous front end may still hold its lock. It is not synced, because a client is waiting.
	path := detachedPath(queueDir, service)
	os.Remove(path) // If that fails for an existing file, so does the next step.
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := d.writeAndLock(file); err != nil {
		file.Close()
		return nil, fmt.Errorf("write %s: %w", path, err)
	}
	return file, nil
}

func (d Detached) writeAndLock(file *os.File) error {
	if err := json.NewEncoder(file).Encode(d); err != nil {
		return err
	}
	if err := unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		return err
	}
	return file.Chmod(0o644)
}

// ReadDetached returns what the front end of a service has announced. isDetached is false unless that process is still running.
func ReadDetached(queueDir, service string) (d Detached, isDetached bool) {
	file, err := os.OpenFile(detachedPath(queueDir, service), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return Detached{}, false
	}
	defer file.Close()

	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock); err != nil || lock.Type == unix.F_UNLCK {
		return Detached{}, false
	}
	if err := json.NewDecoder(io.LimitReader(file, maxDetachedSize)).Decode(&d); err != nil {
		return Detached{}, false
	}
	return d, true
}
