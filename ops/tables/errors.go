package tables

import (
	"errors"
	"fmt"

	"postraft/cluster"
	"postraft/dict"
	"postraft/ops/tables/opresult"
)

func noTableError(name string) error {
	return summarizedError{
		error: fmt.Errorf("table %s: %w", name, dict.ErrNoTable),
		cause: fmt.Sprintf("there is no table %q", name),
	}
}

// incompleteHistoryError returns ErrForgotten for a history that is complete only after an index.
// subject starts the sentence, as in "change 7 is".
func incompleteHistoryError(subject string, completeAfter uint64) error {
	return fmt.Errorf("%s %w, which is complete only after index %d", subject, opresult.ErrForgotten, completeAfter)
}

// readOnlyError returns the error for an attempt to change one entry of a pattern table.
func readOnlyError(name string) error {
	return summarizedError{
		error: fmt.Errorf("table %s: %w", name, dict.ErrReadOnly),
		cause: fmt.Sprintf("the rules of table %s cannot be changed one by one", name),
	}
}

// unfinishedError returns the dict.ErrUnknownOutcome of a change that is committed, but whose follow-up write has failed with err.
// state says what is done and what is not. The text says "the outcome is unknown" only once, even if that is true of err too.
func unfinishedError(state string, err error) error {
	if unconfirmed, ok := errors.AsType[*cluster.UnconfirmedWriteError](err); ok {
		err = unconfirmed.Cause
	}
	return fmt.Errorf("%w: %s: %v", dict.ErrUnknownOutcome, state, err)
}
