package proxy

// This file stores settings in the agent's run directory, where a front end finds them while the agent is down.

import (
	"encoding/json"
	"os"
	"path/filepath"

	"postraft/dict/base/safefile"
	"postraft/dict/fallback"
)

// originalsFile has the originals of the raft tables.
const originalsFile = "originals.json"

// SaveOriginals writes the originals to a run directory, for LoadOriginals.
func SaveOriginals(runDir string, originals fallback.Originals) error {
	return saveJSON(filepath.Join(runDir, originalsFile), originals)
}

// LoadOriginals returns the originals that were last saved in a run directory.
func LoadOriginals(runDir string) (fallback.Originals, error) {
	return loadJSON[fallback.Originals](filepath.Join(runDir, originalsFile))
}

func saveJSON[T any](path string, value T) error {
	options := safefile.Options{IfExists: safefile.Overwrite, Mode: 0o644}
	return safefile.WriteFunc(path, options, func(file *os.File) error {
		return json.NewEncoder(file).Encode(value)
	})
}

func loadJSON[T any](path string) (T, error) {
	var value T
	text, err := os.ReadFile(path)
	if err != nil {
		return value, err
	}
	err = json.Unmarshal(text, &value)
	return value, err
}
