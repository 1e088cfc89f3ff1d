package api

import (
	"fmt"
	"testing"
)

// TestCatalog_Reasons ensures that each reason has a row, whose kind has an exit code and an HTTP status.
func TestCatalog_Reasons(t *testing.T) {
	for reason := ReasonNone + 1; reason < reasonCount; reason++ {
		kind := reason.Errorf("the facts").Kind
		if _, isKnown := kindSpecs[kind]; !isKnown {
			t.Errorf("reason %d has no row in reasonSpecs, or the unknown kind %q", reason, kind)
		}
	}
}

// TestCatalog_Sentinels ensures that no row is hidden by an earlier one with a more general sentinel.
func TestCatalog_Sentinels(t *testing.T) {
	for _, spec := range reasonSpecs {
		if spec.sentinel == nil {
			continue
		}
		got := Classify(fmt.Errorf("write: %w", spec.sentinel))
		if got.Reason != spec.reason || got.Kind != spec.kind {
			t.Errorf("%q has the reason %d and the kind %s, want %d and %s", spec.sentinel, got.Reason, got.Kind, spec.reason, spec.kind)
		}
	}
}

// TestCatalog_Warnings ensures that each kind of warning has a row.
func TestCatalog_Warnings(t *testing.T) {
	for kind := WarnCluster; kind < warningKindEnd; kind++ {
		if _, hasRow := warningSpecs[kind]; !hasRow {
			t.Errorf("the warning kind %d has no row in warningSpecs", kind)
		}
	}
}
