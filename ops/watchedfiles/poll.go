package watchedfiles

// Each time a watcher looks at its file, it first learns who else uses the raft table into which the file is imported:
//
//   - The file is published if Postfix on this host reads the file itself, and only the other relays read the table.
//   - The table is shared if another node imports a file into it too.
//   - A published file owns a table that is not shared. Other changes of that table, as with "postraft put", are then undone, because this
//     host would never see them.

import (
	"context"
	"slices"

	"postraft/cluster"
	"postraft/ops/source/filestate"
)

// beginFilePoll finds out who else uses a table, before its watcher looks at the file.
func (s *Set) beginFilePoll(ctx context.Context, table string) filestate.Poll {
	poll := s.config.Syncer.BeginFilePoll(ctx, table)
	if file, isPublished := s.config.Migrations.PublishedFile(table); isPublished {
		poll.IsPublished = true
		poll.NameInMainCF = file
		poll.ListsRecipients = s.config.Service.ListsRecipients(ctx, file)
	}

	isShared := slices.ContainsFunc(s.config.Node.WatchedFiles(), func(other cluster.WatchedFile) bool {
		return other.Table == table && other.Node != s.config.Node.Name()
	})
	current := s.config.Table(table)
	if isShared {
		poll.SharedTable = current
	} else if poll.IsPublished && current != nil {
		poll.OwnedVersion = current.Version
	}
	return poll
}
