package copylag

// A Tracker's records say which copies of database tables are out of date. They must survive a restart, and pass between the agent and the
// processes that answer Postfix while the agent is down. So all of these processes share one file, which has a single line of JSON:
//
// 	{"aliases":{"generation":3,"changed_key":true},"mailboxes":{"generation":1}}
//
// Some processes drop their privileges after opening the file, and so cannot rename a new one into place. Every process therefore
// overwrites the file from its start. Readers ignore what follows the first line break, which may be the end of an older, longer line.
//
// There is no lock, because a process that hangs would hold it. Instead, each process calls Save regularly, which reads the file, merges it
// with the process's own records, and writes the result. If two processes write at once, the next Save restores what was overwritten.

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

// Load replaces the records with those in a file. It must be called before the first lookup. A file that is empty or damaged, for example
// by a crash during a write, has no records.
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

// Save merges the Tracker's records with those in a file, in both directions. It writes only if that changes the file.
func (t *Tracker) Save(file *os.File) error {
	oldLine, err := readLine(file)
	if err != nil {
		return err
	}
	oldRecords := decode(oldLine)

	ownRecords := t.addEvidence(oldRecords)
	newRecords := preferLaterGeneration(ownRecords, oldRecords)
	newLine, err := json.Marshal(newRecords)
	if err != nil {
		return fmt.Errorf("encode %s: %w", file.Name(), err)
	}
	if bytes.Equal(newLine, oldLine) {
		return nil
	}
	if _, err := file.WriteAt(append(newLine, '\n'), 0); err != nil {
		return err
	}

	// Most writes only advance a timestamp, and losing one in a power failure does no harm. Two kinds must reach the disk.
	changesVerdict := !maps.EqualFunc(oldRecords, newRecords, hasSameCause) // Otherwise an outdated copy could answer after a reboot.
	growsFile := len(newLine) > len(oldLine)                                // With the old file size, the new line would be truncated.
	if changesVerdict || growsFile {
		return file.Sync()
	}
	return nil
}

// addEvidence merges the records of other processes into the Tracker's, and returns a copy of the result.
func (t *Tracker) addEvidence(others map[string]Record) map[string]Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	for table, other := range others {
		t.records[table] = t.records[table].mergedWith(other)
	}
	return maps.Clone(t.records)
}

// preferLaterGeneration returns the records to write: the own record of each table, unless the stored one has a later generation.
//
// The agent begins a new generation when it has synchronized a copy. Another process may still have the previous version of the copy in
// memory. What that process finds out is true only of its own version, and must not overwrite the agent's record.
func preferLaterGeneration(own, stored map[string]Record) map[string]Record {
	result := maps.Clone(own)
	for table, record := range stored {
		if record.Generation > own[table].Generation {
			result[table] = record
		}
	}
	return result
}

// hasSameCause reports whether two records agree on whether, and why, a copy is out of date.
func hasSameCause(a, b Record) bool {
	return a.Cause() == b.Cause()
}

// readLine returns the first line of a file, without the line break.
func readLine(file *os.File) ([]byte, error) {
	content, err := io.ReadAll(io.NewSectionReader(file, 0, maxFileSize))
	if err != nil {
		return nil, err
	}
	line, _, _ := bytes.Cut(content, []byte("\n"))
	return line, nil
}

// decode returns the records in a line, or an empty map if the line is not valid.
func decode(line []byte) map[string]Record {
	var records map[string]Record
	if err := json.Unmarshal(line, &records); err != nil || records == nil {
		return map[string]Record{}
	}
	return records
}
