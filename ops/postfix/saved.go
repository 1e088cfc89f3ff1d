package postfix

// An agent may restart while the files of an instance are broken. It therefore keeps the text of the last good snapshot in its data
// directory, in one file for each instance. Only its own user may read that, because main.cf can contain passwords.

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"postraft/dict/base/private"
	"postraft/ops/host/fsutil"
)

// savedFiles is the stored form of Files. The texts are bytes, because they need not be UTF-8.
type savedFiles struct {
	Dir      string `json:"dir"`
	MainCF   []byte `json:"main_cf"`
	MasterCF []byte `json:"master_cf"`
}

// A Store is a directory with the last good files of some instances.
type Store string

func (s Store) pathOf(configDir string) string {
	digest := sha256.Sum256([]byte(configDir))
	return filepath.Join(string(s), fmt.Sprintf("postfix-%x.json", digest[:8]))
}

// Save stores the files of an instance, unless the store has them.
func (s Store) Save(files Files) error {
	if saved, err := s.load(files.Dir); err == nil && saved == files {
		return nil
	}
	encoded, err := json.Marshal(savedFiles{
		Dir:      files.Dir,
		MainCF:   []byte(files.MainCF),
		MasterCF: []byte(files.MasterCF),
	})
	if err != nil {
		return err
	}
	return private.WriteFile(s.pathOf(files.Dir), encoded)
}

// Remove deletes the files of an instance, if the store has them.
func (s Store) Remove(configDir string) error {
	return fsutil.Remove(s.pathOf(configDir))
}

// Restore returns the first reading of an instance, with the stored snapshot as its LastGood. A missing or damaged copy is no error,
// because the next good snapshot replaces it.
func (s Store) Restore(ctx context.Context, configDir string) *Reading {
	reading := &Reading{Dir: configDir}
	if files, err := s.load(configDir); err == nil {
		reading.LastGood, _ = takeSnapshot(ctx, files) // The files were good, whatever Postfix says of them on the host as it is now.
	}
	return reading
}

func (s Store) load(configDir string) (Files, error) {
	encoded, err := os.ReadFile(s.pathOf(configDir))
	if err != nil {
		return Files{}, err
	}
	var saved savedFiles
	if err := json.Unmarshal(encoded, &saved); err != nil {
		return Files{}, err
	}
	return Files{
		Dir:      configDir,
		MainCF:   string(saved.MainCF),
		MasterCF: string(saved.MasterCF),
	}, nil
}
