// Package lastexit records why an agent is not running, so that a command which finds no agent can report the cause.
//
// An agent writes the record when it fails or its node leaves the cluster, and the next agent removes it once it has started. The record
// is a file in the run directory, next to the socket that the command has tried. It is not in the data directory, because an agent that
// finds its data damaged must leave that directory unchanged.
//
// The record only explains. It never prevents a start, so nothing is lost if it is missing or damaged.
package lastexit

import (
	"encoding/json"
	"io"
	"path/filepath"
	"time"

	"postraft/dict/base/safefile"
	"postraft/ops/host/fsutil"
)

const (
	fileName = "last-exit.json"

	// maxSize is the number of bytes that Read accepts.
	maxSize = 1 << 20
)

// A Cause classifies the exit of an agent.
type Cause string

// The causes. A reader treats one that it does not know like Failed.
const (
	Failed   Cause = "failed"   // any error that has no cause of its own
	Conflict Cause = "conflict" // another agent has the same node name or node ID
	Left     Cause = "left"     // the node has left its cluster, or was removed from it
)

// A Record describes the exit of an agent.
type Record struct {
	Time    time.Time `json:"time"`
	Cause   Cause     `json:"cause"`
	Message string    `json:"message"`          // what has happened
	Advice  string    `json:"advice,omitempty"` // what the operator should do
	DataDir string    `json:"data_dir"`         // the absolute path of the agent's data directory
}

// Write replaces the record in a run directory atomically. Only its owner can read the file, because an error may quote the configuration.
func Write(runDir string, record Record) error {
	encoded, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return safefile.Write(filepath.Join(runDir, fileName), encoded, safefile.Options{IfExists: safefile.Overwrite})
}

// Read returns the record in a run directory. ok is false if there is none, or if it is unreadable or damaged.
func Read(runDir string) (record Record, ok bool) {
	file, err := safefile.Open(filepath.Join(runDir, fileName))
	if err != nil {
		return Record{}, false
	}
	defer file.Close()

	err = json.NewDecoder(io.LimitReader(file, maxSize)).Decode(&record)
	if err != nil || record.Message == "" {
		return Record{}, false
	}
	return record, true
}

// Remove removes the record from a run directory, if there is one.
func Remove(runDir string) error {
	return fsutil.Remove(filepath.Join(runDir, fileName))
}
