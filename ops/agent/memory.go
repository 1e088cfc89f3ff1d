package agent

import (
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	defaultGCPercent = 100
	tightGCPercent   = 25

	// smallHeap is the size below which tightGCPercent would make collections too frequent.
	smallHeap = 32 << 20

	// unlimited stands for a memory limit that is unknown or not set.
	unlimited = math.MaxInt64
)

// tuneCollector adapts the garbage collector to the host's memory and to the heap, until stop is
// called. GOMEMLIMIT and GOGC in the environment take precedence.
func tuneCollector() (stop func()) {
	memory := memoryLimit("/")
	if memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 10 * 9)
	}
	if os.Getenv("GOGC") != "" {
		return func() {}
	}

	stopCh := make(chan struct{})
	var tuner sync.WaitGroup
	tuner.Go(func() { adjustGCPercent(stopCh) })
	return func() {
		close(stopCh)
		tuner.Wait()
	}
}

// adjustGCPercent applies gcPercent at once, and again after each collection, until stopCh is closed.
func adjustGCPercent(stopCh <-chan struct{}) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	lastLive := uint64(math.MaxUint64)
	current := 0
	for {
		metrics.Read(samples)
		live := samples[0].Value.Uint64()

		// Only a collection changes live. Between collections, the scannable bytes include more
		// and more garbage.
		if live != lastLive {
			lastLive = live
			wanted := gcPercent(live, samples[1].Value.Uint64())
			// SetGCPercent stops the world, so call it only for a change.
			if wanted != current {
				debug.SetGCPercent(wanted)
				current = wanted
			}
		}

		select {
		case <-time.After(time.Second):
		case <-stopCh:
			return
		}
	}
}

// gcPercent returns by how much the heap may grow between two collections. Tables contain few
// pointers, so a heap that consists of tables is cheap to collect often. That is not true of the
// history of a busy cache, whose updates would be slowed down.
func gcPercent(liveBytes, scannableBytes uint64) int {
	if liveBytes < smallHeap || scannableBytes > liveBytes/3 {
		return defaultGCPercent
	}
	return tightGCPercent
}

// defaultTableBytes returns the default of max_table_bytes, which is a quarter of the memory. The
// rest is for the second copy of a table that is being replaced, for fragmentation, and for garbage.
func defaultTableBytes(root string) string {
	memory := memoryLimit(root)
	if memory == 0 {
		return "256M"
	}
	return fmt.Sprintf("%dM", max(memory/4>>20, 1))
}

// memoryLimit returns how many bytes this process may use: the machine's memory, or the lowest
// limit of its cgroups. It returns 0 if neither is known. root is "/" except in tests.
func memoryLimit(root string) int64 {
	limit := machineMemory(root)

	// The lines are "0::/system.slice" for cgroup v2, and "4:memory:/system.slice" for v1.
	cgroups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(cgroups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		controller, group := fields[1], path.Clean(fields[2])
		switch controller {
		case "":
			limit = min(limit, cgroupLimit(filepath.Join(root, "sys/fs/cgroup"), group, "memory.max"))
		case "memory":
			limit = min(limit, cgroupLimit(filepath.Join(root, "sys/fs/cgroup/memory"), group, "memory.limit_in_bytes"))
		}
	}
	if limit == unlimited {
		return 0
	}
	return limit
}

// machineMemory returns the size of the physical memory in bytes, or unlimited.
func machineMemory(root string) int64 {
	meminfo, _ := os.ReadFile(filepath.Join(root, "proc/meminfo"))
	var kibibytes int64
	if _, err := fmt.Sscanf(string(meminfo), "MemTotal: %d kB", &kibibytes); err != nil {
		return unlimited
	}
	return kibibytes << 10
}

// cgroupLimit returns the lowest number in the given file of a cgroup and its ancestors, or unlimited.
func cgroupLimit(mount, group, file string) int64 {
	text, _ := os.ReadFile(filepath.Join(mount, group, file))
	limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		limit = unlimited
	}
	parent := path.Dir(group)
	if parent == group {
		return limit
	}
	return min(limit, cgroupLimit(mount, parent, file))
}
