package fsm

// This file checks a snapshot without loading it. It keeps no entries, so a running node can check a backup without the memory for a second
// copy of its tables.
//
// The steps follow those of readSnapshot in restore.go: the head, the tables, and then the stages, which are unfinished imports.

import (
	"io"

	"postraft/fsm/internal/snapshot"
)

// VerifySnapshot checks that a snapshot is complete, and that all its checksums and digests match. The errors are those of ReadSnapshot.
func VerifySnapshot(r io.Reader) error {
	in, err := snapshot.NewReader(r)
	if err != nil {
		return err
	}
	if isFormat0(in) {
		// The reader of this format cannot skip entries.
		_, _, err := readFormat0(in)
		return err
	}

	var head snapshotHead
	skipAppendix := func(io.Reader) {}
	if err := in.Head(&head, skipAppendix); err != nil {
		return err
	}
	if err := in.VerifyTables(head.Tables); err != nil {
		return err
	}
	for _, stage := range head.Stages {
		for _, staged := range stage.Tables {
			if err := in.VerifyBlocks(staged.Entries); err != nil {
				return err
			}
		}
	}
	return in.End()
}
