package api

import (
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/proxy/proxystats"
)

// TestStatus_Missing ensures that the warning about a missing table has the last request to any service, and ends an hour after
// it.
func TestStatus_Missing(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	ago := func(table string, ago time.Duration) proxystats.TableCounts {
		return proxystats.TableCounts{Name: table, Asked: time.Now().Add(-ago)}
	}
	last := ago("new", 0)
	s := NewStatus(n)
	s.AddProxymap(n.FSM(), proxystats.Counts{Services: []proxystats.ServiceCounts{
		{Name: "proxymap", Tables: []proxystats.TableCounts{ago("", 0), ago("old", 2*time.Hour), {Name: "never"}, last}},
		{Name: "proxywrite", Tables: []proxystats.TableCounts{ago("new", 50*time.Minute)}},
	}})
	text := strings.Join(s.Warnings, "\n")
	if !slices.Equal(s.Missing, []string{"new"}) || strings.Count(text, "Postfix looks up") != 1 ||
		!strings.Contains(text, "table new, which does not exist, so mail is deferred (last lookup at "+last.Asked.Format(time.TimeOnly)) {
		t.Errorf("missing are %q: %s", s.Missing, text)
	}
}

// TestStatus_DroppedTable ensures that only a lookup after the drop of a table counts as a failure. The rollback of a migration drops the
// tables that it has just tested.
func TestStatus_DroppedTable(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	for _, table := range []string{"unused", "needed"} {
		opstest.Import(t, n, table, opstest.Pairs("key", "value"))
		opstest.Alter(t, n, &fsm.Drop{Table: table})
	}

	s := NewStatus(n)
	s.AddProxymap(n.FSM(), proxystats.Counts{Services: []proxystats.ServiceCounts{{Name: "proxymap", Tables: []proxystats.TableCounts{
		{Name: "unused", Asked: time.Now().Add(-30 * time.Minute)},
		{Name: "needed", Asked: time.Now()},
	}}}})

	if want := []string{"needed"}; !slices.Equal(s.Missing, want) {
		t.Errorf("the missing tables are %q, want %q", s.Missing, want)
	}
}
