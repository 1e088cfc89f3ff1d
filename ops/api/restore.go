package api

import "postraft/ops/tables"

// A RestoreReport describes what restoring a snapshot has changed, or would change.
type RestoreReport struct {
	Index  uint64   `json:"index"` // of the restore; 0 after a dry run
	DryRun bool     `json:"dry_run"`
	Tables []string `json:"tables"` // the tables that are taken from the snapshot

	// Changes also includes the tables that are dropped. An agent of version 1.1 does not report it.
	Changes []tables.RestoredTable `json:"changes"`
}
