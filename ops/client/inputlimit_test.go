package client

import (
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/api"
)

// TestInputLimit_CompiledRules ensures that a small text whose rules take too much memory is not called a large input.
func TestInputLimit_CompiledRules(t *testing.T) {
	limit := newInputLimit(func() inputBound { return inputBound{bytes: api.MinInputLimit} })
	input := limit.Memory().NewInput()
	const rules, textBytes = 60_000, 3 << 20
	if err := limit.Check(textBytes); err != nil {
		t.Fatal(err)
	}
	if err := input.Add(int(pattern.Footprint(dict.TypeRegexp, rules, textBytes))); err == nil {
		t.Fatal("the rules are accepted")
	}
	if err := limit.Err(); !api.HasKind(err, api.Full) || !strings.Contains(err.Error(), "compiled rules") {
		t.Errorf("got %v, want a refusal that names the compiled rules", err)
	}
}
