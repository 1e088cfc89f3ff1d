package sourcesync

// A snapshot file names the source of each table, such as "mysql:/etc/postraft/virtual.cf", so that a cluster which is rebuilt from it
// warns until that source is defined again. The sources are not in the Raft log. Each node publishes its own to the others through
// package board, which saves them in the data directory. This file reads them from there, for a snapshot of a stopped agent.

import (
	"fmt"
	"path/filepath"

	"postraft/cluster/board"
	"postraft/ops/api"
)

// StoredSources returns the sources and watched files that a stopped agent has known, by table. It is the counterpart of
// Syncer.Registered.
func StoredSources(dataDir string) (map[string]string, error) {
	path := filepath.Join(dataDir, board.FileName)
	records, err := board.ReadSaved[record](path, subject)
	if err != nil {
		return nil, err
	}
	if len(records) == 0 {
		return nil, fmt.Errorf("%s does not list them", path)
	}

	// The later loops take precedence, as they do in a running agent.
	sources := registeredSources(records)
	for _, posted := range records {
		for table, file := range posted.Files {
			sources[table] = api.WatchedFilePrefix + file.Path
		}
	}
	for _, posted := range records {
		for table, report := range posted.Sources {
			sources[table] = report.Source
		}
	}
	return sources, nil
}

// registeredSources returns the sources that the cluster remembers, even if no node defines them any more; see vanished.go.
func registeredSources(records []record) map[string]string {
	newest := map[string]registration{}
	for _, posted := range records {
		keepNewest(newest, posted.Registrations, compareRegistrations)
	}
	sources := map[string]string{}
	for table, registered := range newest {
		if registered.Source != "" {
			sources[table] = registered.Source
		} else if registered.File != "" {
			sources[table] = api.WatchedFilePrefix + registered.File
		}
	}
	return sources
}
