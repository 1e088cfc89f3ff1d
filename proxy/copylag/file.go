package copylag

// The evidence must survive a restart of the agent, and pass between the agent and the front ends that answer while it is down. So all of
// these processes share one file in the agent's data directory. It has one line: a JSON object with the Record of each table.
//
// A front end gives up its privileges after it has opened the file, and could not replace it. So every process overwrites the file in
// place, and the end of a longer version may remain after the line break.
//
// There is no lock, because a process that hangs would hold it. Instead, each process regularly merges the file into its own records, and
// writes the result. If two processes write at the same moment, the next round restores what the loser has written.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
)

// FileName is the name of the file in the agent's data directory.
const FileName = "copylag.json"

// maxFileSize, in bytes, is enough for thousands of tables.
const maxFileSize = 1 << 20

// Load replaces the records with those in a file. It must be called before the first lookup.
func (t *Tracker) Load(file *os.File) error {
	line, err := readLine(file)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.records = decode(line)
	return nil
}

// Save takes over the evidence that other processes have added to a file, and adds its own. It writes only if that changes the file.
func (t *Tracker) Save(file *os.File) error {
	oldLine, err := readLine(file)
	if err != nil {
		return err
	}
	stored := decode(oldLine)
	merged := t.merge(stored)
	newLine, err := json.Marshal(merged)
	if err != nil {
		return fmt.Errorf("encode %s: %w", file.Name(), err)
	}
	if bytes.Equal(newLine, oldLine) {
		return nil
	}
	if _, err := file.WriteAt(append(newLine, '\n'), 0); err != nil {
		return err
	}

	// Most writes only advance a time, which a power failure may undo. But it must not lose a cause, or cut a longer line short.
	hasSameCauses := maps.EqualFunc(stored, merged, func(a, b Record) bool { return a.Cause() == b.Cause() })
	if hasSameCauses && len(newLine) <= len(oldLine) {
		return nil
	}
	return file.Sync()
}

// merge adds the stored evidence to the Tracker's records, and returns the records that the file should have.
func (t *Tracker) merge(stored map[string]Record) map[string]Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	for table, other := range stored {
		t.records[table] = t.records[table].mergedWith(other)
	}

	// A stored record of a later generation means that the agent has applied a sync. This process is then a front end that still answers
	// from the old copy. So it keeps its evidence, but does not pass it on.
	merged := maps.Clone(t.records)
	for table, other := range stored {
		if other.Generation > merged[table].Generation {
			merged[table] = other
		}
	}
	return merged
}

func readLine(file *os.File) ([]byte, error) {
	content, err := io.ReadAll(io.NewSectionReader(file, 0, maxFileSize))
	if err != nil {
		return nil, err
	}
	line, _, _ := bytes.Cut(content, []byte("\n"))
	return line, nil
}

// decode returns the records in a line. A new or damaged file has none, and the next Save repairs it.
func decode(line []byte) map[string]Record {
	var records map[string]Record
	if err := json.Unmarshal(line, &records); err != nil || records == nil {
		return map[string]Record{}
	}
	return records
}
