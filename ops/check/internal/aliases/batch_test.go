package aliases_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/check/internal/checktest"
)

// TestFlush_ManyFaults ensures that the aliases of a batch are all examined, although their faults are too many to keep until its end.
func TestFlush_ManyFaults(t *testing.T) {
	var missing []string
	for i := range 500 {
		missing = append(missing, fmt.Sprintf("gone%d@example.com", i))
	}
	var aliases strings.Builder
	for i := range 25 {
		fmt.Fprintf(&aliases, "list%d@example.com %s\n", i, strings.Join(missing, ","))
	}
	aliases.WriteString("zed@example.com nobody@example.com\n")

	report := checktest.Site{More: checktest.Texts{"aliases": aliases.String()}}.Audit(t)
	isAboutLastAlias := func(problem api.Problem) bool { return problem.Key == "zed@example.com" }
	if report.Unchecked > 0 || !slices.ContainsFunc(report.Problems, isAboutLastAlias) {
		t.Errorf("%d entries are unchecked, and the problems are %s", report.Unchecked, checktest.Summarize(report))
	}
}
