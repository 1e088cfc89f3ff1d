package api

// This file has the reply to the restore of a snapshot. It lists the tokens separately, because a restore can revive a revoked one.

import "postraft/ops/tables/opresult"

// A RestoreReport describes what restoring a snapshot has changed, or would change.
type RestoreReport struct {
	Index  uint64   `json:"index"` // of the restore; 0 after a dry run
	DryRun bool     `json:"dry_run"`
	Tables []string `json:"tables"` // the tables that are taken from the snapshot

	// Changes also includes the tables that are dropped.
	Changes []opresult.RestoredTable `json:"changes"`

	// Tokens lists the tokens that change.
	Tokens []RestoredToken `json:"tokens,omitempty"`

	Review
}

// A RestoredToken describes the effect of a restore on one token. If both fields are set, the token keeps its secret and gets other rights.
type RestoredToken struct {
	Before *Token `json:"before"` // nil if the restore makes the token valid
	After  *Token `json:"after"`  // nil if the restore revokes the token
}
