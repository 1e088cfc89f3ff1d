package inspect

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"postraft/cluster/internal/diskread"
	"postraft/cluster/store"
)

// An agent that is shutting down needs a moment to release its lock. flock(2) has no timeout, so the lock is polled.
const (
	lockTimeout      = 2 * time.Second
	lockPollInterval = 50 * time.Millisecond
)

// A Lock keeps other processes out of a data directory, so that the result of an inspection remains true while the caller acts on it.
// The lock is on the directory itself, because any file in it may be missing, and creating one would change the directory.
type Lock struct {
	file *os.File
}

// Acquire locks a data directory. The error wraps store.ErrInUse if an agent is running there. The caller must call Release.
func Acquire(dir store.Dir) (*Lock, error) {
	path := string(dir)
	file, err := diskread.Retry(os.Open, path)
	if err != nil {
		return nil, err
	}
	for range lockTimeout / lockPollInterval {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return &Lock{file: file}, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			file.Close()
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
		time.Sleep(lockPollInterval)
	}
	file.Close()
	return nil, fmt.Errorf("lock %s: %w", path, store.ErrInUse)
}

// Release unlocks the directory. Further calls have no effect.
func (l *Lock) Release() {
	// Closing is not enough while a child process, between fork and exec, shares the descriptor.
	syscall.Flock(int(l.file.Fd()), syscall.LOCK_UN)
	l.file.Close()
}
