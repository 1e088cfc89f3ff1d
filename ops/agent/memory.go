package agent

import (
	"errors"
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

// tuneCollector fits Go's garbage collector to the memory of the host and the size of the heap, until stop is called. GOMEMLIMIT
// and GOGC in the environment come first.
func tuneCollector() (stop func()) {
	if memory := memoryLimit("/"); memory > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 10 * 9)
	}
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	stopCh := make(chan struct{})
	var tuning sync.WaitGroup
	tuning.Go(func() {
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
		percent, decidedFor := 0, uint64(math.MaxUint64)
		for {
			metrics.Read(heap)
			// Only a collection changes live. Later on, the bytes with pointers include more and more garbage.
			if live := heap[0].Value.Uint64(); live != decidedFor {
				if next := gcPercent(live, heap[1].Value.Uint64()); next != percent { // SetGCPercent stops all goroutines
					percent = next
					debug.SetGCPercent(percent)
				}
				decidedFor = live
			}
			select {
			case <-time.After(time.Second):
			case <-stopCh:
				return
			}
		}
	})
	return func() { close(stopCh); tuning.Wait() }
}

// gcPercent returns by how much a heap may grow between two collections. Tables have few pointers, so a heap that consists of
// them is cheap to collect. Go's default stays for a small heap, which would else be collected after each megabyte. It also stays
// where much of the heap has pointers, as the history of a busy cache has: frequent collections would slow its updates down.
func gcPercent(liveBytes, bytesWithPointers uint64) int {
	if liveBytes < 32<<20 || bytesWithPointers > liveBytes/3 {
		return 100
	}
	return 25
}

// defaultTableBytes returns the default of max-table-bytes: a quarter of the memory. The rest is needed because a table exists
// twice while it is replaced, because changes leave gaps in the heap, and for the garbage collector.
func defaultTableBytes(root string) string {
	if memory := memoryLimit(root); memory > 0 {
		return fmt.Sprintf("%dM", max(memory/4>>20, 1))
	}
	return "256M"
}

// memoryLimit returns how many bytes of memory this process may use: the lowest limit of its cgroup and the parents of
// that, or the memory of the machine. It returns 0 if the files in /proc and /sys do not exist. root is "/" except in
// tests.
func memoryLimit(root string) int64 {
	limit, kb := int64(math.MaxInt64), int64(0)
	meminfo, _ := os.ReadFile(filepath.Join(root, "proc/meminfo"))
	if _, err := fmt.Sscanf(string(meminfo), "MemTotal: %d kB", &kb); err == nil {
		limit = kb << 10
	}
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(groups)) { // cgroup v2: 0::/system.slice; v1: 4:memory:/system.slice
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 || parts[1] != "" && parts[1] != "memory" {
			continue
		}
		mount, file := "sys/fs/cgroup", "memory.max"
		if parts[1] == "memory" {
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		}
		for group := path.Clean(parts[2]); ; group = path.Dir(group) {
			text, _ := os.ReadFile(filepath.Join(root, mount, group, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				limit = min(limit, n)
			}
			if group == path.Dir(group) {
				break
			}
		}
	}
	if limit == math.MaxInt64 {
		return 0
	}
	return limit
}

// parseSize parses a number of bytes such as 100000, 512M or 2G.
func parseSize(text string) (int64, error) {
	shift := 0
	for i, unit := range []string{"K", "M", "G", "T"} {
		if digits, ok := strings.CutSuffix(text, unit); ok {
			text, shift = digits, 10*(i+1)
			break
		}
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 || n > math.MaxInt64>>shift {
		return 0, errors.New("want a size such as 100000, 512M or 2G")
	}
	return n << shift, nil
}
