// Package hostmemory finds out how much memory this process may use, and how large an input it can therefore read.
//
// The library automemlimit does not read memory.high, which systemd's MemoryHigh= sets. An agent that ignored that limit would be throttled
// until lookups time out.
package hostmemory

import (
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	// unlimited stands for a memory limit that is unknown or not set.
	unlimited = math.MaxInt64

	// defaultInputLimit is the limit for one input where the size of the memory is unknown, in bytes.
	defaultInputLimit = 512 << 20
)

// InputLimit returns how many bytes one input may have if no agent states a limit. That is half of the memory, which is also the
// limit of an agent with default settings.
func InputLimit() int64 {
	memory := Limit("/")
	if memory == 0 {
		return defaultInputLimit
	}
	return memory / 2
}

// Limit returns how many bytes this process may use: the machine's memory, or the lowest
// limit of its cgroups. It returns 0 if neither is known. root is "/" except in tests.
func Limit(root string) int64 {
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
			// Above memory.high the process is not killed, but throttled so much that lookups time out.
			mount := filepath.Join(root, "sys/fs/cgroup")
			limit = min(limit, cgroupLimit(mount, group, "memory.max"), cgroupLimit(mount, group, "memory.high"))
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
