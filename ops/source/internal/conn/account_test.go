package conn

import (
	"strings"
	"testing"
	"time"

	"postraft/dict"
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

// TestStricterLimit ensures that the reader never lifts a time limit that the server's administrator has set.
func TestStricterLimit(t *testing.T) {
	for _, test := range []struct{ a, b, want time.Duration }{{0, 0, 0}, {0, 2, 2}, {3, 0, 3}, {3, 2, 2}, {1, 2, 1}} {
		if got := dict.StricterLimit(test.a, test.b); got != test.want {
			t.Errorf("%d and %d give %d", test.a, test.b, got)
		}
	}
}
