package api

// This file has the reply to "postraft apply", which deploys a directory with one file for each table.

import "postraft/ops/tables/opresult"

// An ApplyReply is the result of applying a directory of tables.
type ApplyReply struct {
	Changed bool `json:"changed"` // false if the tables already had all edits of their files
	DryRun  bool `json:"dry_run"`
	opresult.Applied

	// WithoutFile lists the other tables that the caller may read. They are left alone.
	WithoutFile []string `json:"without_file"`

	Reading // each line starts with the name of its file
	Review
}
