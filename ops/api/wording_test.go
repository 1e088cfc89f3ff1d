package api

import (
	"fmt"
	"strings"
	"testing"
)

// TestForOperator_NoRepetition ensures that an error of any class says each thing once, and nothing about Go's contexts.
func TestForOperator_NoRepetition(t *testing.T) {
	for _, class := range reasonSpecs {
		if class.sentinel == nil {
			continue
		}
		inner := fmt.Errorf("%w: entry 7: %w", class.sentinel, class.sentinel)
		for _, err := range []error{fmt.Errorf("save: save: %w: %w", class.sentinel, inner), Errorf(class.kind, "save: %v: %v", class.sentinel, inner)} {
			text := ForOperator(err).Text
			clauses := strings.Split(text, ": ")
			for i, clause := range clauses[1:] {
				if clause == clauses[i] || namesClass(clause) && strings.Count(text, clause) > 1 || strings.Contains(clause, "context") {
					t.Errorf("%q became %q", err, text)
				}
			}
			if !strings.HasPrefix(text, "save: ") || !strings.Contains(text, "entry 7") {
				t.Errorf("%q has lost something of %q", text, err)
			}
		}
	}
}
