package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// The log of these tests consists of entries that are much smaller than a page, as most entries of an agent's log are.
const (
	logEntrySize = 100 // bytes
	logSize      = 20_000 * logEntrySize
)

// TestDisk_CachesReads ensures that small reads are served from the page cache, as on a real disk. An agent reads its log entry
// by entry when it starts. If each read waited for the test process, the agent would miss its deadlines on a busy machine.
func TestDisk_CachesReads(t *testing.T) {
	d := mountedDisk(t)
	log := createLog(t, d)

	entry := make([]byte, logEntrySize)
	for offset := int64(0); offset < logSize; offset += logEntrySize {
		if _, err := log.ReadAt(entry, offset); err != nil {
			t.Fatal(err)
		}
	}

	pages := int64(logSize/os.Getpagesize() + 1)
	if got := d.reads.Load(); got > pages {
		t.Errorf("%d reads reached the disk, want at most one for each of the %d pages", got, pages)
	}
}

// TestDisk_ReadsDuringWrites ensures that a reader cannot leave an outdated page in the cache. An agent would take such a page
// for a damaged log.
func TestDisk_ReadsDuringWrites(t *testing.T) {
	const readerCount = 4
	log := createLog(t, mountedDisk(t))
	entry := bytes.Repeat([]byte("x"), logEntrySize)

	// The readers check each entry while the next ones are written to the same page.
	offsets := make(chan int64)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer close(offsets)
	for range readerCount {
		readers.Go(func() {
			for offset := range offsets {
				if err := checkEntry(log, offset, entry); err != nil {
					t.Error(err)
				}
			}
		})
	}

	for offset := int64(0); offset < logSize && !t.Failed(); offset += logEntrySize {
		if _, err := log.WriteAt(entry, offset); err != nil {
			t.Fatal(err)
		}
		offsets <- offset
	}
}

// TestDisk_FailedWrite ensures that the next agent cannot read the data of a refused write, as on a real disk. It would find an entry in
// its log, and take the log for damaged when that entry vanishes.
func TestDisk_FailedWrite(t *testing.T) {
	d := mountedDisk(t)
	log := createLog(t, d)
	entry := bytes.Repeat([]byte("x"), logEntrySize)
	zeros := make([]byte, logEntrySize)

	for offset := int64(0); offset < 100*logEntrySize && !t.Failed(); offset += logEntrySize {
		if err := checkEntry(log, offset, zeros); err != nil { // This puts the page into the cache.
			t.Fatal(err)
		}
		d.setBehavior(diskBehavior{write: syscall.ENOSPC})
		if _, err := log.WriteAt(entry, offset); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the write has ended with %v", err)
		}
		d.setBehavior(diskBehavior{})
		d.dropCache()
		if err := checkEntry(log, offset, zeros); err != nil {
			t.Error(err)
		}
		if _, err := log.WriteAt(entry, offset); err != nil {
			t.Fatal(err)
		}
	}
}

// checkEntry returns an error unless the entry at offset equals want.
func checkEntry(log *os.File, offset int64, want []byte) error {
	// Stat makes the kernel notice that the modification time has changed.
	if _, err := log.Stat(); err != nil {
		return err
	}
	got := make([]byte, len(want))
	if _, err := log.ReadAt(got, offset); err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("the entry at offset %d is %q, want %q", offset, got, want)
	}
	return nil
}

// createLog creates a file on d with room for all entries. The file is closed when the test ends.
func createLog(t *testing.T, d *disk) *os.File {
	t.Helper()
	// The path exists only in the sandbox's mount namespace. Once the file is open, any thread can use it.
	var log *os.File
	err := d.sandbox.Do(func() (err error) {
		log, err = os.Create(filepath.Join(d.dir, "1.wal"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	if err := log.Truncate(logSize); err != nil {
		t.Fatal(err)
	}
	return log
}
