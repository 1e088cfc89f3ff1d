package bans

// Bans wait in a Queue while the cluster has no leader. This file stores the waiting changes, so that a crash of the agent loses none.
//
// The file has a JSON array of the changes, oldest first, followed by one doneMark for each change that has been finished since. Rewriting
// the array after each of 10,000 changes would write gigabytes. The mark is white space, so the file remains valid JSON.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"postraft/dict/base/private"
	"postraft/ops/host/fsutil"
)

// A backlogFile is the path of the file.
type backlogFile string

const doneMark = "\t"

// read returns the changes that are not marked as done. A missing file has none.
func (f backlogFile) read() ([]Change, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var changes []Change
	if err := json.Unmarshal(text, &changes); err != nil {
		return nil, fmt.Errorf("read %s: %w", f, err)
	}
	done := len(text) - len(bytes.TrimRight(text, doneMark))
	return changes[min(done, len(changes)):], nil
}

// write replaces the file atomically.
func (f backlogFile) write(changes []Change) error {
	text, err := json.Marshal(changes)
	if err != nil {
		return err
	}
	return private.WriteFile(string(f), text)
}

// markOldestDone records durably that the oldest remaining change must not be made again.
func (f backlogFile) markOldestDone() error {
	file, err := os.OpenFile(string(f), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteString(doneMark); err != nil {
		return err
	}
	return file.Sync()
}

func (f backlogFile) remove() error {
	return fsutil.Remove(string(f))
}
