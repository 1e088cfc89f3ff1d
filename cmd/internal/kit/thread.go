package kit

import (
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"
)

// A Thread is an OS thread that runs functions for other goroutines. Namespaces belong to threads, and processes and sockets stay in
// those of the thread that has created them. So a Thread is how a test keeps a private network. The kernel removes the namespaces,
// with their mounts, when nothing uses them any more.
//
// A nil Thread runs each function on the calling goroutine.
type Thread struct {
	callCh chan func()
	doneCh chan struct{}
}

// NewThread starts a thread in the namespaces of the process. The caller must close it.
func NewThread() *Thread {
	t := &Thread{
		callCh: make(chan func()),
		doneCh: make(chan struct{}),
	}
	go func() {
		defer close(t.doneCh)
		runtime.LockOSThread() // The thread ends with the goroutine, because it is never unlocked.
		for call := range t.callCh {
			call()
		}
	}()
	return t
}

// NewIsolatedThread starts a thread with a network and mounts of its own, which needs root. All network devices are down.
func NewIsolatedThread() (*Thread, error) {
	t := NewThread()
	if err := t.Do(isolate); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

func isolate() error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS | unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("unshare namespaces: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	return nil
}

// Do runs f on the thread, and returns its result.
func (t *Thread) Do(f func() error) error {
	if t == nil {
		return f()
	}
	errCh := make(chan error, 1)
	t.callCh <- func() { errCh <- f() }
	return <-errCh
}

// Close ends the thread. The kernel then sends Pdeathsig to the processes that the thread has started with one.
func (t *Thread) Close() {
	close(t.callCh)
	<-t.doneCh
}
