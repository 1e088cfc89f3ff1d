package agent

import (
	"testing"
	"time"

	"postraft/proxy"
)

// TestRequestsSince ensures that an edit hides only the requests that were certainly before it, and leaves the statistics alone.
func TestRequestsSince(t *testing.T) {
	second := time.Unix(1_000_000, 0)
	edit := second.Add(500 * time.Millisecond)
	counts := proxy.Counts{
		Denials: []proxy.Denial{{Reason: "before", Last: second}, {Reason: "after", Last: edit.Add(time.Millisecond)}},
		Services: []proxy.ServiceCounts{{
			Tables: []proxy.TableCounts{{Name: "before", Asked: second.Add(-time.Second)}, {Name: "same second", Asked: second}},
		}},
	}
	got := requestsSince(counts, edit)
	tables := got.Services[0].Tables
	if len(got.Denials) != 1 || got.Denials[0].Reason != "after" || len(tables) != 1 || tables[0].Name != "same second" {
		t.Errorf("got %+v", got)
	}
	if counts.Denials[0].Reason != "before" || counts.Services[0].Tables[0].Name != "before" {
		t.Errorf("the statistics have become %+v", counts)
	}
}
