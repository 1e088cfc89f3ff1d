package apply

// "adopt --watch" can hand a migrated table back to its file, which then first gets the changes of the raft table. That is done twice. The
// first time is before Postfix reads the file again. The second is after the switch, because the raft table accepts a "postraft put" until
// the agent watches the file. It usually finds nothing to write.

import (
	"context"
	"errors"
	"fmt"

	"postraft/fsm"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// handBackFiles writes the files before the switch, and returns notes about their backups.
func (r *Relay) handBackFiles(ctx context.Context, p *plan.Plan, handBacks []*importer.HandBack) ([]string, error) {
	var notes []string
	for _, handBack := range handBacks {
		r.config.OnStage("write the raft table " + handBack.RaftTable + " into " + handBack.Original.Map)
		fileNotes, err := commitHandBack(ctx, p, handBack)
		if err != nil {
			return nil, withHandBackContext(handBack, err)
		}
		notes = append(notes, fileNotes...)
	}
	return notes, nil
}

// handBackLateChanges writes what has changed during the switch. Postfix already reads the files, so a failure is only a note.
func handBackLateChanges(ctx context.Context, p *plan.Plan, handBacks []*importer.HandBack) (notes []string) {
	for _, handBack := range handBacks {
		fileNotes, err := commitHandBack(ctx, p, handBack)
		notes = append(notes, fileNotes...)
		if err != nil && !errors.Is(err, importer.ErrEditedMeanwhile) { // The agent publishes an edit, or reports why it does not.
			notes = append(notes, fmt.Sprintf("%s may lack the latest changes of the raft table (%s); see: postraft status",
				handBack.Original.Map, api.Classify(err).Text))
		}
	}
	return notes
}

func commitHandBack(ctx context.Context, p *plan.Plan, handBack *importer.HandBack) (notes []string, err error) {
	original := exporter.Original{Name: handBack.Original, RaftTable: handBack.RaftTable, IsAliasFile: handBack.IsAliasFile()}
	err = handBack.Commit(ctx, func(table *fsm.Table, kept []load.KeptEntry) error {
		written, err := exporter.HandBack(ctx, p, original, table, kept)
		notes = append(notes, written...)
		return err
	})
	return notes, err
}

// withHandBackContext says what has failed, and keeps the kind and the advice of the cause.
func withHandBackContext(handBack *importer.HandBack, cause error) error {
	failure := *api.Classify(cause)
	failure.Text = fmt.Sprintf("--watch %s: Postfix still uses the raft table, and not %s: %s", handBack.RaftTable, handBack.Original, failure.Text)
	failure.Summary.Cause = "" // It would not name the table.
	return &failure
}
