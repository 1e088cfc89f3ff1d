package importer

// A file is hidden if it is in a directory that the agent may not search, such as /etc/postfix/sasl with mode 700. The agent then cannot
// notice that the text and the table agree on a key, so adopt has to find that in the history. For example:
//
//  1. Somebody deletes ann@ from the text, finds that this has no effect, and runs "postraft delete".
//  2. Ann returns, and gets her alias again with "postraft put".
//
// The text still lacks ann@, but that edit is done with. Merging it now would bounce her mail.

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"postraft/ops/host/fsutil"

	"golang.org/x/sys/unix"

	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/tables"
)

// isHiddenFromAgent reports whether a file is hidden, exists, and is still the unwatched original of a table.
func isHiddenFromAgent(p *plan.Plan, original adoptedfile.Original) bool {
	if original.Stat != (fsutil.Stat{}) {
		return false // The agent has seen the file.
	}
	_, err := fsutil.StatOf(original.Path)
	return err == nil && p.Observed.Agent.HasTable(original.Table) && !p.IsWatchedHere(original.Table)
}

// withPastAgreements finds the edits that the table has had at some time since the text was written. It returns the saved versions as if
// those edits had been merged.
func (o *OriginalEdits) withPastAgreements(ctx context.Context, original adoptedfile.Original, saved adoptedfile.Saved,
	text *packed.Table) (adoptedfile.Saved, error) {
	if saved.Imported == nil || saved.Seen == nil || saved.Seen.Digest() == text.Digest() {
		return saved, nil
	}
	var stat unix.Stat_t
	if err := unix.Stat(original.Path, &stat); err != nil {
		return saved, fmt.Errorf("examine %s: %w", original.Path, err)
	}
	written := time.Unix(stat.Ctim.Unix()) // Unlike the modification time, a deployment cannot preserve this one.
	changes, err := o.agent.Changes(ctx, tables.Filter{Table: original.Table, ExpandRestores: true})
	if err != nil {
		return saved, fmt.Errorf("read the history of the raft table %s: %w", original.Table, err)
	}

	var agreed []string
	for _, change := range changes {
		inText, _ := text.Get(change.Key)
		inSeen, _ := saved.Seen.Get(change.Key)
		hadTextValue := !change.Whole && bytes.Equal(change.OldItem().Permanent.Value, inText)
		if hadTextValue && change.Time.After(written) && !bytes.Equal(inText, inSeen) {
			agreed = append(agreed, string(change.Key))
		}
	}
	return saved.WithSettled(text, agreed), nil
}
