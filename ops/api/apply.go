package api

import "postraft/ops/tables"

// An ApplyReply is the result of applying a directory of tables.
type ApplyReply struct {
	Changed bool `json:"changed"` // false if all tables already were as their files say
	DryRun  bool `json:"dry_run"`
	tables.Applied

	// WithoutFile lists the other tables that the caller may read. They are left alone.
	WithoutFile []string `json:"without_file"`

	Reading // each line starts with the name of its file
	Review
}
