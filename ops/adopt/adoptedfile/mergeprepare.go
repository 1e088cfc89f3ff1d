package adoptedfile

// The merge of an edited file into its raft table only computes. This file assembles its input from the files that have been read, and from
// the raft table. If an earlier version of a file has been lost, the closest known version takes its place.

// prepareEdit returns the input of a merge. It fails if the file must be left to an operator. scope says which of the file's changes may be
// merged, such as only the additions.
func prepareEdit(file Original, contents fileContents, request MergeRequest, scope scope) (edit, error) {
	input := file.MergeInput(contents.previous.mergeState, contents.text)
	input.Table = request.Table.Permanent()
	input.TableType = request.Table.Type
	if err := input.checkMergeable(); err != nil {
		return edit{}, err
	}
	if input.PreviousFile == nil {
		input.PreviousFile = input.Base // The saved text is lost, and the merge base is the closest to it.
	}
	return edit{
		input:    input,
		database: databaseVersionsOf(file, contents),
		history:  historySinceLastMerge(file, request),
		scope:    scope,
	}, nil
}

// databaseVersionsOf returns the entries that a database, such as virtual.db, had at the last merge and has now.
func databaseVersionsOf(file Original, contents fileContents) databaseVersions {
	hasNoText := file.Database != "" // This field is set only if a program fills the database directly.
	versions := databaseVersions{previous: contents.previous.database, current: contents.database, isBare: hasNoText}
	if versions.previous == nil {
		versions.previous = versions.current // With nothing to compare, the database counts as unchanged.
	}
	return versions
}

// historySinceLastMerge returns the history of the raft table, with the Raft index at which the file was last merged into it.
func historySinceLastMerge(file Original, request MergeRequest) tableHistory {
	// If the cluster was formed anew, the recorded index can be higher than any index of the table.
	lastMergeIndex := min(file.LastMerge.Index, request.Table.Version)
	return tableHistory{changes: request.History, lastMergeIndex: lastMergeIndex, now: request.Now}
}
