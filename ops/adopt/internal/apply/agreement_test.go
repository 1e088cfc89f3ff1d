package apply

import (
	"fmt"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/verify"
)

// TestAwaitAgreement ensures that a mirror passes although it lags behind a table that keeps changing, and that a wrong table does not.
func TestAwaitAgreement(t *testing.T) {
	for name, test := range map[string]struct {
		isWrong   func(entry, attempt int) bool
		entries   int
		wantError string
	}{
		"the newest entries are always missing": {
			isWrong: func(entry, attempt int) bool { return entry >= attempt && entry < attempt+3 },
			entries: 500,
		},
		"one entry never arrives": {
			isWrong:   func(entry, attempt int) bool { return entry == 499 || entry == attempt },
			entries:   500,
			wantError: `answers differ, the first for "user499"`,
		},
		"the list of differences is cut short": {
			isWrong:   func(entry, attempt int) bool { return entry >= attempt%2*verify.MaxDifferences },
			entries:   3 * verify.MaxDifferences,
			wantError: "answers differ",
		},
	} {
		testkit.Simulate(t, func(t *testing.T) {
			sample := &load.Source{All: func(func(key, value []byte) bool) {}}
			for entry := range test.entries {
				sample.ExtraKeys = append(sample.ExtraKeys, fmt.Sprint("user", entry))
			}
			table := func(keys []string) ([]load.Answer, error) { return make([]load.Answer, len(keys)), nil }
			attempt := 0
			mirror := func(keys []string) ([]load.Answer, error) {
				attempt++
				answers := make([]load.Answer, len(keys))
				for entry := range test.entries {
					answers[entry].Found = test.isWrong(entry, attempt)
				}
				return answers, nil
			}
			err := awaitAgreement(t.Context(), func() error { return compareAnswers("mirror", sample, mirror, table) })
			adopttest.WantError(t, name, err, test.wantError)
		})
	}
}
