package source

import (
	"fmt"
	"strings"

	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// A tableRead is the progress of one source or fallback copy in a round (round.go).
type tableRead struct {
	RoundTable
	file  *file          // the settings of the table
	query copyfill.Query // only for a fallback copy

	outcome      Outcome
	hasSucceeded bool // without this or an error in outcome, the round has not reached the table
}

func (t *tableRead) hasFailed() bool {
	return t.outcome.Err != nil
}

// open reads the settings of the table.
func (t *tableRead) open() (err error) {
	if !t.Source.IsFallback() {
		t.file, err = t.Source.openForReading(t.Type)
		return err
	}
	t.file, t.query, err = t.Source.openFallback()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	t.file.memory = t.Source.Memory

	// The definition stays the same, so that relays which know other uses of the table can still share the fallback copy.
	t.query.HasSecretValues = t.query.HasSecretValues || t.Source.HasSecretValues
	return nil
}

// discardOutcome forgets what a failed attempt has found out. The Reader may already have recorded its rows as seen, so a fallback copy
// must be updated even if the next attempt finds the same.
func (t *tableRead) discardOutcome() {
	t.IsEdited = true
	t.outcome = Outcome{}
	t.hasSucceeded = false
}

// canShareSnapshot reports whether the table can be read in a read-only transaction. A source with a procedure or a variable cannot.
func (t *tableRead) canShareSnapshot() bool {
	if t.Source.IsFallback() || t.file.kind == kindLDAP {
		return true
	}
	// IsPlain takes a query as Postfix has it, where % begins a placeholder. A dump_query has no placeholders.
	query := strings.ReplaceAll(t.file.settings["dump_query"], "%", "%%")
	return queryshape.IsPlain(query, t.file.dialect())
}

// withoutFailed returns the tables that have not failed so far.
func withoutFailed(tables []*tableRead) []*tableRead {
	var working []*tableRead
	for _, t := range tables {
		if !t.hasFailed() {
			working = append(working, t)
		}
	}
	return working
}
