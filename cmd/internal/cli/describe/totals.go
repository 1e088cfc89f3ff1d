package describe

import (
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/fsm"
)

// Totals are the figures with which status, check and the snapshot commands sum up a site. A person compares those, so all three commands
// count here. Tables and Entries leave out what postraft keeps for itself: the tokens, and the fallback copies of SQL and LDAP tables.
type Totals struct {
	Tables         int
	Entries        int // as in "postraft table list", where each line of a pattern table is an entry
	FallbackCopies int
}

// TotalsOf counts some tables.
func TotalsOf(tables []fsm.TableInfo) Totals {
	var totals Totals
	for _, table := range tables {
		if IsCounted(table) {
			totals.Tables++
			totals.Entries += table.Entries
		}
		if table.IsFallbackCopy {
			totals.FallbackCopies++
		}
	}
	return totals
}

// IsCounted reports whether a table is among the Tables of Totals.
func IsCounted(table fsm.TableInfo) bool {
	return !dict.IsReserved(table.Name) && !table.IsFallbackCopy
}

// String returns a phrase such as "6 tables with 4,310 entries".
func (t Totals) String() string {
	return plural.Count(t.Tables, "table", "tables") + " with " + t.DescribeEntries()
}

// DescribeEntries returns a phrase such as "4,310 entries".
func (t Totals) DescribeEntries() string {
	return screen.GroupDigits(t.Entries) + " " + plural.Form(t.Entries, "entry", "entries")
}
