// Package memory divides the memory of the agent between its tables, its requests and garbage.
package memory

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/dict/budget"
	"postraft/ops/service"
)

const (
	defaultGCPercent = 100
	tightGCPercent   = 25

	// smallHeap is the size below which tightGCPercent would make collections too frequent.
	smallHeap = 32 << 20
)

// budgetPercent is the share of the agent's memory that the heap and all reservations may take. The rest is for garbage,
// fragmentation, the program itself, and the changes that other nodes commit.
const budgetPercent = 80

// NewBudget returns the budget for an agent with that many bytes of memory, or nil if their number is unknown, which is given as zero.
func NewBudget(memory int64, tables func() nodestatus.TableMemory) *budget.Budget {
	if memory == 0 {
		return nil
	}
	return service.NewBudget(memory/100*budgetPercent, tables)
}

// The limit for the large buffers of Postfix's requests and replies is a fraction of the agent's memory, within these bounds.
const (
	requestBufferShare = 16
	minRequestBuffers  = 4 << 20 // The largest request and its reply must fit.
	maxRequestBuffers  = 64 << 20
)

// RequestBuffers returns proxy.Config.MaxMemory for an agent with that many bytes of memory. Zero stands for unknown memory. These
// buffers cannot ask the budget, because a lookup must not wait for a garbage collection.
func RequestBuffers(memory int64) int {
	if memory == 0 {
		return maxRequestBuffers
	}
	return int(min(max(memory/requestBufferShare, minRequestBuffers), maxRequestBuffers))
}

// Usable returns the lower of the setting max_memory and the limit of the host. Zero stands for unknown.
func Usable(setting, host int64) int64 {
	if setting == 0 || host == 0 {
		return max(setting, host)
	}
	return min(setting, host)
}

// TuneCollector adapts the garbage collector to the agent's memory and to the heap, until stop is
// called. GOMEMLIMIT and GOGC in the environment take precedence.
func TuneCollector(memory int64) (stop func()) {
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

// DefaultTableBytes returns the default of max_table_bytes, which is a quarter of the memory. The
// rest is for the second copy of a table that is being replaced, for fragmentation, and for garbage.
func DefaultTableBytes(memory int64) string {
	if memory == 0 {
		return "256M"
	}
	return fmt.Sprintf("%dM", max(memory/4>>20, 1))
}
