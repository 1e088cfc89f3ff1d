package adopt

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/ops/client"
)

// readNotes gets the notes of a table's raft table, which the way back writes as comments. The comments of a pattern table are
// among its lines.
func (t *Table) readNotes(ctx context.Context, agent *client.Client) error {
	t.entryNotes = map[string]string{}
	if dict.IsPattern(t.Name.Type) {
		return nil
	}
	err := agent.Items(ctx, t.Raft, nil, func(key []byte, item dict.Item) error {
		if item.Permanent.Note != "" {
			t.entryNotes[string(key)] = item.Permanent.Note
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the notes of the raft table %s: %w", t.Raft, err)
	}
	return nil
}

// MissingNotes returns the number of notes that are not yet comments in the file of a table. Call Plan.CompareFiles first.
func (t *Table) MissingNotes() int {
	missing := len(t.entryNotes)
	if t.Source == nil {
		return missing
	}
	for _, comment := range t.Source.comments {
		if note, exists := t.entryNotes[string(comment.Key)]; exists && note == comment.Note {
			missing--
		}
	}
	return missing
}
