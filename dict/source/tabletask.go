package source

import (
	"fmt"
	"strings"

	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// A tableTask is the work of a round (round.go) on one source or fallback copy: its settings, and its outcome so far.
type tableTask struct {
	RoundTable
	config *file          // the parsed configuration file, with the login and the query
	query  copyfill.Query // only for a fallback copy

	outcome      Outcome
	hasSucceeded bool // without this or an error in outcome, the round has not reached the table
	wasDiscarded bool // an attempt has been discarded, so a fallback copy must be updated even if its rows seem unchanged
}

func (t *tableTask) hasFailed() bool {
	return t.outcome.Err != nil
}

// open reads the settings of the table.
func (t *tableTask) open() (err error) {
	if !t.Source.IsFallback() {
		t.config, err = t.Source.openForReading(t.Type)
		return err
	}
	t.config, t.query, err = t.Source.openFallback()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	t.config.memory = t.Source.Memory

	// Besides the configuration file, this relay's use of the table can show that its values are passwords. Another relay may use it
	// differently, so this is kept out of query.Definition, which must be equal on all relays that share the copy.
	t.query.HasSecretValues = t.query.HasSecretValues || t.Source.HasSecretValues
	return nil
}

// discardOutcome forgets what a failed attempt has found out. It cannot undo that the Reader has recorded the rows as seen.
func (t *tableTask) discardOutcome() {
	t.wasDiscarded = true
	t.outcome = Outcome{}
	t.hasSucceeded = false
}

// canShareSnapshot reports whether the table can be read in a read-only transaction. A source with a procedure or a variable cannot.
func (t *tableTask) canShareSnapshot() bool {
	if t.Source.IsFallback() || t.config.kind == kindLDAP {
		return true
	}
	// IsPlain takes a query as Postfix has it, where % begins a placeholder. A dump_query has no placeholders.
	query := strings.ReplaceAll(t.config.settings["dump_query"], "%", "%%")
	return queryshape.IsPlain(query, t.config.dialect())
}

// withoutFailed returns the tables that have not failed so far.
func withoutFailed(tables []*tableTask) []*tableTask {
	var working []*tableTask
	for _, t := range tables {
		if !t.hasFailed() {
			working = append(working, t)
		}
	}
	return working
}
