package api

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
)

// TestForOperator_NoRepetition ensures that an error of any class says each thing once, and nothing about Go's contexts.
func TestForOperator_NoRepetition(t *testing.T) {
	for _, spec := range reasonSpecs {
		if spec.sentinel == nil {
			continue
		}
		inner := dict.WithKind(spec.sentinel, errors.New("entry 7"))
		outer := dict.WithKind(spec.sentinel, inner)
		for _, err := range []error{fmt.Errorf("save: %w", outer), Errorf(spec.kind, "save: %v", outer)} {
			want := "save: " + withoutGoTerms(spec.sentinel.Error()) + ": entry 7"
			if text := ForOperator(err).Text; text != want || strings.Contains(text, "context") {
				t.Errorf("%q became %q, want %q", err, text, want)
			}
		}
	}
}
