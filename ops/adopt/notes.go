package adopt

import (
	"bytes"
	"context"
	"fmt"

	"postraft/dict"
	"postraft/ops/client"
	"postraft/ops/internal/mirror"
)

// compareNotes gets the notes of a table's raft table, which the way back writes as comments, and counts those that its file lacks.
func (t *Table) compareNotes(ctx context.Context, agent *client.Client) error {
	isPattern := dict.IsPattern(t.Name.Type)
	t.entryNotes = map[string]string{}
	var rules []byte // as Export would write them
	err := agent.Items(ctx, t.Raft, nil, func(key []byte, item dict.Item) error {
		note := item.Permanent.Note
		if note != "" {
			t.entryNotes[string(key)] = note
		}
		if isPattern {
			rules = mirror.AppendRule(rules, item.Permanent.Value, note)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the notes of the raft table %s: %w", t.Raft, err)
	}

	t.missingNotes = len(t.entryNotes)
	switch {
	case t.Source == nil:
	case isPattern && bytes.Equal(t.Source.text, rules):
		t.State = Equal // The comments are the only lines that the raft table lacks.
		t.missingNotes = 0
	default:
		for _, comment := range t.Source.comments {
			if note, exists := t.entryNotes[string(comment.Key)]; exists && note == comment.Note {
				t.missingNotes--
			}
		}
	}
	return nil
}

// MissingNotes returns the number of notes that are not yet comments in the file of a table. Call Plan.CompareFiles first.
func (t *Table) MissingNotes() int {
	return t.missingNotes
}
