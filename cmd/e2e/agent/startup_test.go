package agent

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"postraft/cmd/internal/kit"
)

// TestStartup_Allocations ensures that no package builds large global variables. Every command would spend time on them, and the agent
// would keep them permanently. A regular expression that repeats a Unicode class a counted number of times takes megabytes, for example.
func TestStartup_Allocations(t *testing.T) {
	t.Parallel()
	const maxBytes = 1 << 20
	command := exec.Command(kit.Program(t, "postraft"), "version")
	command.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := command.CombinedOutput()
	kit.Must(t, err)

	// The runtime prints lines such as "init postraft/dict @1.2 ms, 0.05 ms clock, 4096 bytes, 12 allocs".
	lines := regexp.MustCompile(`(?m)^init (postraft/\S+) .* (\d+) bytes`).FindAllStringSubmatch(string(trace), -1)
	if len(lines) == 0 {
		t.Fatalf("the trace names no package of postraft:\n%s", trace)
	}
	for _, line := range lines {
		name, size := line[1], line[2]
		allocated, err := strconv.Atoi(size)
		kit.Must(t, err)
		if allocated > maxBytes {
			t.Errorf("package %s allocates %d bytes at the start, want at most %d", name, allocated, maxBytes)
		}
	}
}
