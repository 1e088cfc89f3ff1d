package pattern

// A regular expression can backtrack for hours on a hostile key, so matching counts its steps. There are two limits:
//
//   - A caller that must not block sets a small budget. After ErrOverBudget, it repeats the lookup where it may take longer.
//   - Every lookup has a fixed work limit. A LimitError is final, and defers the mail.

import (
	"fmt"

	"postraft/dict"
	"postraft/dict/pattern/internal/regex"
)

// InlineBudget is a budget for MatchWithin that takes about 50 microseconds at most. It is enough for addresses, host names
// and ordinary headers in large tables.
const InlineBudget = 5_000

// maxSteps limits the work of all rules together for one key to about ten seconds. Runaway backtracking ends much earlier, at
// the limit that package regex sets for one pattern.
const maxSteps = 2_000_000_000

// ErrOverBudget says that a lookup needs more steps than the caller of MatchWithin has allowed. It is not a failure of the
// table. It is a dict.ErrRetry only so that it defers mail if it ever reaches Postfix.
var ErrOverBudget = fmt.Errorf("lookup exceeds its step budget: %w", dict.ErrRetry)

// A LimitError says that a key took more work than any lookup may take. The same key fails again on every node, until the
// rule is changed. It is a dict.ErrRetry and a regex.ErrLimit.
type LimitError struct {
	Line int // of the rule that was being matched
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("rule of line %d exceeds the work limit for this key; rewrite the rule so that it backtracks less", e.Line)
}

// Is implements the interface of errors.Is.
func (e *LimitError) Is(target error) bool {
	return target == dict.ErrRetry || target == regex.ErrLimit
}
