package board

// A board has the records that the servers of a cluster have posted about themselves, such as their Postfix configuration. Each node saves
// its board in a file. This file reads the saved board, which also works while the agent is stopped.

import (
	"encoding/json"
	"fmt"
	"os"
)

// FileName is the name of the file in the agent's data directory in which a node saves its board.
const FileName = "board.json"

// ReadSaved returns what each server had posted about a subject when the file was saved, sorted by the name of the server.
func ReadSaved[T any](path string, subject Subject) ([]T, error) {
	records, err := readRecords(path)
	if err != nil {
		return nil, err
	}
	var contents []T
	for _, r := range records {
		if r.Subject != subject {
			continue
		}
		var content T
		if err := json.Unmarshal(r.Content, &content); err != nil {
			return nil, fmt.Errorf("%s has an invalid record of %s: %w", path, r.Author, err)
		}
		contents = append(contents, content)
	}
	return contents, nil
}

func readRecords(path string) ([]record, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var records []record
	if err := json.Unmarshal(text, &records); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", path, err)
	}
	return records, nil
}
