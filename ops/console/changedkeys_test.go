package console

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/fsm"
)

// TestSummarizeKeys_Departure ensures that an address counts as changed, and only once, if one table loses it and another gains it.
// That also holds if a search matches only the gain.
func TestSummarizeKeys_Departure(t *testing.T) {
	value := dict.PlainItem([]byte("value"))
	record := func(table, key string, before, after dict.Item) fsm.TableRecord {
		return (&fsm.Record{Change: fsm.NewChange([]byte(key), before, after)}).In(table)
	}
	verbOf := func(record fsm.TableRecord) keyVerb {
		if record.New == nil {
			return keyDeleted
		}
		return keyAdded
	}
	got := summarizeKeys([]fsm.TableRecord{
		record("virtual", "carol", dict.Item{}, value),
		record("mailboxes", "carol", value, dict.Item{}),
		record("logins", "carol", value, dict.Item{}),
		record("virtual", "c.smith", value, dict.Item{}),
		record("logins", "c.smith", value, dict.Item{}),
		record("virtual", "unsought", value, dict.Item{}),
	}, verbOf, func(change fsm.Change) bool { return change.New != nil || string(change.Key) == "c.smith" })
	if want := "[{Changed [carol] 0} {Deleted [c.smith] 0}]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
