package apply

// A mirror is written shortly after its raft table has changed. While a script keeps adding mailboxes, the mirror therefore always lacks
// the newest few, and no comparison of the two finds all answers equal:
//
//	comparison 1   differs for ann and bob
//	comparison 2   differs for bob and carol
//	comparison 3   differs for carol and dave
//
// This mirror works, because each key has had the right answer at some time. A broken one has a key that differs in every comparison.

import (
	"context"
	"errors"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/verify"
)

// A mismatchError says that a table has not given the expected answers.
type mismatchError struct {
	table string
	check *verify.Check
}

func (e *mismatchError) Error() string {
	return e.table + ": " + e.check.Failure()
}

// listsAllKeys reports whether the error has each key that has differed. A long list is cut short.
func (e *mismatchError) listsAllKeys() bool {
	return e.check.Error == "" && len(e.check.Differences) == e.check.Differ
}

// awaitAgreement repeats a comparison until each key has matched at least once, or settleTimeout has passed. compare must always look up
// the same keys, and return a mismatchError if some differ.
func awaitAgreement(ctx context.Context, compare func() error) error {
	comparisons := 0
	timesDiffered := map[string]int{} // by key
	return rollout.Retry(ctx, settleTimeout, func() error {
		err := compare()
		mismatch, isMismatch := errors.AsType[*mismatchError](err)
		if !isMismatch || !mismatch.listsAllKeys() {
			return err
		}

		comparisons++
		var lasting []verify.Difference
		for _, difference := range mismatch.check.Differences {
			timesDiffered[difference.Key]++
			if timesDiffered[difference.Key] == comparisons {
				lasting = append(lasting, difference)
			}
		}
		if len(lasting) == 0 {
			return nil
		}
		check := &verify.Check{Keys: mismatch.check.Keys, Differ: len(lasting), Differences: lasting}
		return &mismatchError{table: mismatch.table, check: check}
	})
}
