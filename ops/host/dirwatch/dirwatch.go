// Package dirwatch passes on the kernel's notifications of changes in directories. It works only on Linux.
//
// Notifications only save time, so the caller must poll its files too. The kernel reports no change behind a symbolic link or from another
// host of a network file system, and none in a directory that has replaced a watched one, until Watch is called again.
//
// The package exists because fsnotify sends some errors while it holds the lock that all its methods need. That happens if a watched
// directory is renamed and then deleted. A loop that both receives those errors and calls a method would then wait forever. So a Notifier
// receives them in a goroutine that does nothing else, and that never blocks.
package dirwatch

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/fsnotify/fsnotify"
)

// ErrNoInstance means that the kernel has refused another inotify instance, usually because of the limit fs.inotify.max_user_instances.
var ErrNoInstance = errors.New("the kernel provides no notifications")

// A Notifier reports the changes in some directories. The zero value watches none, and its channels block. Only one goroutine may call its
// methods, and it must call Close at the end.
type Notifier struct {
	watcher  *fsnotify.Watcher // nil until Watch needs it
	missedCh chan struct{}
	receiver sync.WaitGroup
}

// Watch adds those of the directories that are not watched yet, and returns nil if all are watched now. A watch ends when its directory is
// renamed or deleted, so call Watch regularly. On systems other than Linux, the error is errors.ErrUnsupported.
func (n *Notifier) Watch(directories ...string) error {
	if runtime.GOOS != "linux" {
		// With kqueue, a watch would open every file in /etc, and the first writes to a new file would go unnoticed.
		return errors.ErrUnsupported
	}
	if len(directories) == 0 {
		return nil
	}
	if n.watcher == nil {
		if err := n.start(); err != nil {
			return err
		}
	}

	isWatched := map[string]bool{}
	for _, directory := range n.watcher.WatchList() {
		isWatched[directory] = true
	}
	var errs []error
	for _, directory := range directories {
		if isWatched[filepath.Clean(directory)] {
			continue
		}
		if err := n.watcher.Add(directory); err != nil {
			errs = append(errs, fmt.Errorf("watch the directory %s: %w", directory, err))
		}
	}
	return errors.Join(errs...)
}

func (n *Notifier) start() error {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoInstance, err)
	}
	n.watcher = watcher
	n.missedCh = make(chan struct{}, 1)
	n.receiver.Go(n.receiveErrors)
	return nil
}

// receiveErrors runs until the watcher is closed.
func (n *Notifier) receiveErrors() {
	for range n.watcher.Errors {
		select {
		case n.missedCh <- struct{}{}:
		default: // The caller has yet to receive the previous signal, which then stands for this error too.
		}
	}
}

// Events returns the channel of the changes. Watch may replace it, so do not keep the result.
func (n *Notifier) Events() <-chan fsnotify.Event {
	if n.watcher == nil {
		return nil
	}
	return n.watcher.Events
}

// Missed returns a channel that signals that events may have been lost, so that any file may have changed. Watch may replace it too.
func (n *Notifier) Missed() <-chan struct{} {
	return n.missedCh
}

// Close ends all watches, and waits for the goroutine of the Notifier.
func (n *Notifier) Close() {
	if n.watcher == nil {
		return
	}
	n.watcher.Close()
	n.receiver.Wait()
}
