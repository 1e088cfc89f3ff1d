package conn

import (
	"strings"
	"testing"
	"time"
)

// TestAccountLimits ensures that the reader takes a quarter of the hourly statements, and advises a limit that would suffice.
func TestAccountLimits(t *testing.T) {
	if got := (AccountLimits{StatementsPerHour: 4000}).TimeFor(1000); got != time.Hour {
		t.Errorf("a quarter of the statements takes %v", got)
	}
	for limits, want := range map[AccountLimits]string{
		{}:                          "",
		{Connections: 11}:           "",
		{Connections: 8}:            "at least 11",
		{StatementsPerHour: 50_400}: "",
		{StatementsPerHour: 1000}:   "at least 50400",
	} {
		got := limits.Advice(Demand{LiveTables: 5, IdleStatements: 7, Interval: 2 * time.Second})
		if !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("%+v: %q, want %q", limits, got, want)
		}
	}
}
