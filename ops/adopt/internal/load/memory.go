package load

// By default, Go lets the heap grow to twice the size of what is in use before it collects garbage. Loading a file of 50 MB uses 150 MB
// for a moment, and would so take 300 MB from a relay that is handling mail. The entries have no pointers, which makes a collection
// cheap enough to run much more often.

import (
	"os"
	"runtime"
	"runtime/debug"
)

const (
	// largeFileBytes is the size from which a file is worth the additional collections.
	largeFileBytes = 8 << 20

	// earlyGCPercent is how far the heap may grow between two collections; see debug.SetGCPercent.
	earlyGCPercent = 10
)

func isLargeFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() >= largeFileBytes
}

// collectGarbageEarly keeps the heap small until restore is called. It affects the whole process, so calls must not overlap.
func collectGarbageEarly() (restore func()) {
	previous := debug.SetGCPercent(earlyGCPercent)
	return func() {
		// The next collection is scheduled by what the last one found in use, and that still includes the temporary copies.
		runtime.GC()
		debug.SetGCPercent(previous)
	}
}
