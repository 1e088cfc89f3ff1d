package dirwatch_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"

	"postraft/dict/base/testkit"
	"postraft/ops/host/dirwatch"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitEvent receives events up to the wanted one. It leaves the channel Missed alone.
func awaitEvent(t *testing.T, notifier *dirwatch.Notifier, op fsnotify.Op, path string) {
	t.Helper()
	deadline := time.After(testkit.Patience)
	for {
		select {
		case event := <-notifier.Events():
			if event.Has(op) && event.Name == path {
				return
			}
		case <-deadline:
			t.Fatalf("no event %s for %s", op, path)
		}
	}
}

// swap replaces a watched directory in the way that makes fsnotify send an error while it holds its lock. The event of the first write is
// not received meanwhile, so fsnotify handles the rename only after the old directory is gone.
func swap(t *testing.T, directory string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(directory, "obsolete"), nil, 0o644))
	must(t, os.Rename(directory, directory+".old"))
	must(t, os.Mkdir(directory, 0o755))
	must(t, os.RemoveAll(directory+".old"))
}

// TestNotifier_SwappedDirectory ensures that a Notifier keeps working while nobody receives its signals of missed events, and that it
// watches a directory that has replaced another.
func TestNotifier_SwappedDirectory(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "export")
	must(t, os.Mkdir(directory, 0o755))
	var notifier dirwatch.Notifier

	for range 3 {
		must(t, notifier.Watch(directory))
		swap(t, directory)
		awaitEvent(t, &notifier, fsnotify.Rename, directory) // It follows the error.
	}
	select {
	case <-notifier.Missed():
	case <-time.After(testkit.Patience):
		t.Error("the errors were not signalled")
	}

	// Close is not deferred, because after a deadlock it would hang and hide the failure.
	notifier.Close()
	if _, isOpen := <-notifier.Events(); isOpen {
		t.Error("an event has arrived after Close")
	}
}

// TestNotifier_MissingDirectory ensures that a missing directory is reported, does not affect the others, and is watched once it exists.
func TestNotifier_MissingDirectory(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "later")
	present := t.TempDir()
	var notifier dirwatch.Notifier
	defer notifier.Close()

	if err := notifier.Watch(missing, present); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Watch returns %v", err)
	}
	must(t, os.WriteFile(filepath.Join(present, "virtual"), nil, 0o644))
	awaitEvent(t, &notifier, fsnotify.Create, filepath.Join(present, "virtual"))

	must(t, os.Mkdir(missing, 0o755))
	must(t, notifier.Watch(missing, present))
	must(t, os.WriteFile(filepath.Join(missing, "virtual"), nil, 0o644))
	awaitEvent(t, &notifier, fsnotify.Create, filepath.Join(missing, "virtual"))
}

// TestNotifier_NoDirectories ensures that a relay without files takes none of the few inotify instances of its user.
func TestNotifier_NoDirectories(t *testing.T) {
	var notifier dirwatch.Notifier
	defer notifier.Close()
	must(t, notifier.Watch())
	if notifier.Events() != nil || notifier.Missed() != nil {
		t.Error("the Notifier has started")
	}
}
