package memory

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"postraft/ops/host/hostmemory"
)

// TestMemoryLimit ensures that the least limit of the process's cgroup, those above it and the machine counts.
func TestMemoryLimit(t *testing.T) {
	const meminfo = "MemTotal:        2097152 kB\nMemFree:         1 kB\n"
	for _, tt := range []struct {
		name   string
		files  map[string]string
		memory int64
		tables string
	}{
		{"not Linux", nil, 0, "256M"},
		{"no cgroup", map[string]string{"proc/meminfo": meminfo}, 2 << 30, "512M"},
		{"cgroup v2", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/mail.slice/postraft.service\n",
			"sys/fs/cgroup/mail.slice/postraft.service/memory.max": "max\n", "sys/fs/cgroup/mail.slice/memory.max": "419430400\n",
		}, 400 << 20, "100M"},
		{"memory.high of a slice, below memory.max", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/mail.slice/postraft.service\n",
			"sys/fs/cgroup/mail.slice/postraft.service/memory.max":  "838860800\n",
			"sys/fs/cgroup/mail.slice/postraft.service/memory.high": "max\n",
			"sys/fs/cgroup/mail.slice/memory.high":                  "419430400\n",
		}, 400 << 20, "100M"},
		{"cgroup v1", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "5:cpu:/x\n4:memory:/a/b\n0::/\n",
			"sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": "419430400\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":     "9223372036854771712\n",
		}, 400 << 20, "100M"},
		{"a container, which sees its own cgroup as the root", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "4:memory:/docker/1234\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "419430400\n",
		}, 400 << 20, "100M"},
	} {
		root := t.TempDir()
		for name, text := range tt.files {
			file := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if memory, tables := hostmemory.Limit(root), DefaultTableBytes(hostmemory.Limit(root)); memory != tt.memory || tables != tt.tables {
			t.Errorf("%s: %d bytes of memory, %s for tables; want %d and %s", tt.name, memory, tables, tt.memory, tt.tables)
		}
	}
}

// TestTuneCollector ensures that only a large heap with few pointers is collected more often, and that GOGC comes first.
func TestTuneCollector(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(77))
	t.Setenv("GOMEMLIMIT", "off")
	for _, tt := range []struct {
		gogc                   string
		bytes, slices, percent int
	}{{"", 0, 0, 100}, {"", 64 << 20, 0, 25}, {"", 32 << 20, 2 << 20, 100}, {"77", 64 << 20, 0, 77}} {
		t.Setenv("GOGC", tt.gogc)
		tables, history := make([]byte, tt.bytes), make([][]byte, tt.slices)
		runtime.GC()
		stop := TuneCollector(hostmemory.Limit("/"))
		stop()
		if got := debug.SetGCPercent(77); got != tt.percent {
			t.Errorf("GOGC=%q, %d bytes, %d slices: %d percent, want %d", tt.gogc, tt.bytes, tt.slices, got, tt.percent)
		}
		runtime.KeepAlive(tables)
		runtime.KeepAlive(history)
	}
}

// TestTuneCollector_Garbage ensures that garbage with pointers does not let large tables take twice their memory.
func TestTuneCollector_Garbage(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(77))
	t.Setenv("GOMEMLIMIT", "off")
	t.Setenv("GOGC", "")
	tables, history := make([]byte, 96<<20), make([]*byte, 36<<17)
	runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		stop := TuneCollector(hostmemory.Limit("/"))
		synctest.Wait()
		runtime.KeepAlive(make([]*byte, 12<<17))
		time.Sleep(time.Minute)
		stop()
	})
	if got := debug.SetGCPercent(77); got != 25 {
		t.Errorf("%d percent, want 25", got)
	}
	runtime.KeepAlive(tables)
	runtime.KeepAlive(history)
}

// TestRequestBuffers ensures that the buffers for Postfix's requests shrink with the agent's memory, but always hold the largest request.
func TestRequestBuffers(t *testing.T) {
	for memory, want := range map[int64]int{
		0:         64 << 20,
		16 << 20:  4 << 20,
		128 << 20: 8 << 20,
		64 << 30:  64 << 20,
	} {
		if got := RequestBuffers(memory); got != want {
			t.Errorf("RequestBuffers(%d) = %d, want %d", memory, got, want)
		}
	}
}
