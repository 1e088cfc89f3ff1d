package offline

// The configuration may name any path as a table, even /dev/zero. This file reads such a path without running out of memory.

import (
	"fmt"
	"io"
	"os"

	"postraft/dict/budget"
	"postraft/ops/host/hostmemory"
)

// readWithinLimit is os.ReadFile, but it refuses a file that would exhaust the memory, such as an endless device.
func readWithinLimit(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}

	// Reading a stream takes twice its size, so it gets half of the limit.
	limit := hostmemory.InputLimit()
	if !info.Mode().IsRegular() {
		limit /= 2
	}
	var text []byte
	if info.Size() <= limit {
		text, err = io.ReadAll(io.LimitReader(file, limit+1))
	}
	if max(info.Size(), int64(len(text))) > limit {
		return nil, fmt.Errorf("%w: %s is larger than the limit of %s for this host", budget.ErrExhausted, path, budget.FormatSize(limit))
	}
	return text, err
}
