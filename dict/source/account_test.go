package source

import (
	"strings"
	"testing"
	"time"
)

// TestAccountLimits ensures that the reader takes a quarter of the hourly statements, and advises a limit that would suffice.
func TestAccountLimits(t *testing.T) {
	if got := (accountLimits{statementsPerHour: 4000}).timeFor(1000); got != time.Hour {
		t.Errorf("a quarter of the statements takes %v", got)
	}
	for limits, want := range map[accountLimits]string{
		{}:                          "",
		{connections: 11}:           "",
		{connections: 8}:            "at least 11",
		{statementsPerHour: 50_400}: "",
		{statementsPerHour: 1000}:   "at least 50400",
	} {
		got := limits.advice(kindMySQL, 5, 7, 2*time.Second)
		if !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%+v: %q, want %q", limits, got, want)
		}
	}
}
