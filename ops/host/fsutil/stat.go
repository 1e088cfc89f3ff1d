package fsutil

// This file tells whether a file has changed without reading it, as make(1) and rsync(1) do: by its size and its modification time.

import "os"

// A Stat reveals a change of a file without reading it. Its JSON names are stored.
type Stat struct {
	Size     int64 `json:"size"`
	Modified int64 `json:"modified"` // in nanoseconds since 1970
}

// StatOf returns the stat that a file has now.
func StatOf(path string) (Stat, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Stat{}, err
	}
	return Stat{Size: info.Size(), Modified: info.ModTime().UnixNano()}, nil
}
