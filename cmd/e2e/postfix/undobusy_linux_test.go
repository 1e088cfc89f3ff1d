package postfix

// This file has the part of TestPrintedUndo in which the site keeps changing between a full restore and its undo. Afterwards each key
// outside the cache must have its later change if there was one, and otherwise its state from before the restore.

import (
	"fmt"
	"maps"
	"strings"

	"postraft/cmd/internal/kit"
	"postraft/dict"
)

// busyTables has the type of each table that gets random changes. The restore replaces the first two, drops the next two, and creates the
// last one.
var busyTables = []struct{ name, tableType string }{
	{name: "busy", tableType: dict.TypeHash},
	{name: "busy_networks", tableType: dict.TypeCIDR},
	{name: "recent", tableType: dict.TypeHash},
	{name: "recent_networks", tableType: dict.TypeCIDR},
	{name: "retired", tableType: dict.TypeHash},
}

// busyKeys are valid in both types of table.
var busyKeys = []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}

// undoRestoreOnBusySite restores an old snapshot, makes random changes, and checks the printed undo.
func (s *undoSite) undoRestoreOnBusySite() {
	s.prepareBusySite()
	learned := s.expand("learned{N}@relay.test")
	s.awaitVerified(learned)
	want := s.values()

	screen, err := s.paste(s.selectAgent("snapshot restore busy.snapshot"))
	kit.Must(s.t, err)
	if _, code := s.agent.Command("", "get", undoCache, learned); code == 0 {
		s.t.Errorf("the full restore has left %s in the cache", learned)
	}

	restored := s.values()
	s.createBusyTable("recent", dict.TypeHash)
	s.agent.Must("", "table", "create", "recent_networks", "--type", dict.TypeCIDR)
	previous := s.values()
	applyDifference(want, restored, previous)
	for _, change := range s.randomEdits() {
		s.agent.Command("", strings.Fields(change)...) // The deletion of a missing key fails.
		s.t.Log(change)
		current := s.values()
		applyDifference(want, previous, current)
		previous = current
	}
	s.awaitVerified(s.expand("later{N}@relay.test"))

	s.pasteAll(printedUndo(screen))
	if got := s.values(); !maps.Equal(got, want) {
		s.t.Fatalf("the undo has left\n%q, want\n%q", got, want)
	}
	if out, code := s.agent.Command("", "get", undoCache, learned); code != 0 {
		s.t.Errorf("the undo has not restored %s in the cache: %s", learned, out)
	}
}

// prepareBusySite saves busy.snapshot, and then changes the tables.
func (s *undoSite) prepareBusySite() {
	for _, table := range busyTables {
		s.agent.Command("", "table", "drop", table.name) // It is left from the previous round.
		s.createBusyTable(table.name, table.tableType)
	}
	s.agent.Must("", "table", "drop", "recent")
	s.agent.Must("", "table", "drop", "recent_networks")
	s.mustRun("snapshot save busy.snapshot --force")

	s.agent.Must("", "table", "drop", "retired")
	for _, table := range busyTables[:4] {
		s.agent.Must(s.randomText(), "table", "import", table.name, "-", "--type", table.tableType, "--force")
		s.agent.Must("", strings.Fields(s.expand("ban --for 1h --host mx1 --jail sasl "+table.name+" 192.0.2.{1|2|3|4} REJECT"))...)
	}
}

// createBusyTable creates a table with random entries.
func (s *undoSite) createBusyTable(name, tableType string) {
	s.agent.Must(s.randomText(), "table", "import", name, "-", "--type", tableType)
}

// randomText returns entries for some of busyKeys, and at least for one.
func (s *undoSite) randomText() string {
	var text strings.Builder
	for _, i := range s.random.Perm(len(busyKeys))[:1+s.random.IntN(len(busyKeys)-1)] {
		text.WriteString(s.expand(busyKeys[i] + " REJECT-{N}\n"))
	}
	return text.String()
}

// randomEdits returns the arguments of commands that put, delete or ban about half of the keys of each table.
func (s *undoSite) randomEdits() []string {
	var edits []string
	for _, table := range busyTables {
		for _, i := range s.random.Perm(len(busyKeys))[:len(busyKeys)/2] {
			entry := table.name + " " + busyKeys[i]
			edits = append(edits, s.expand("{put "+entry+" DEFER-{N}|delete "+entry+"|ban --for 2h --host mx2 --jail rcpt "+entry+" DEFER}"))
		}
	}
	return edits
}

// values returns the permanent and the temporary values of all tables except the cache, under names such as "busy 192.0.2.1 permanent".
func (s *undoSite) values() map[string]string {
	values := map[string]string{}
	for name, table := range s.tables().Each() {
		if name == undoCache {
			continue
		}
		for key, value := range table.Permanent().All() {
			words := strings.Fields(string(value))
			if table.Type == dict.TypeCIDR && len(words) > 0 {
				// The key of a rule is its line number, which an undo need not keep.
				values[name+" "+words[0]+" permanent"] = strings.Join(words[1:], " ")
			} else {
				values[name+" "+string(key)+" permanent"] = string(value)
			}
		}
		for key, item := range table.TemporaryItems() {
			values[name+" "+string(key)+" temporary"] = fmt.Sprint(string(item.Temporary.Value), " until ", item.Expires.Unix())
		}
	}
	return values
}

// applyDifference makes those changes in target that have turned before into after.
func applyDifference(target, before, after map[string]string) {
	for name := range before {
		if _, remains := after[name]; !remains {
			delete(target, name)
		}
	}
	for name, value := range after {
		if before[name] != value {
			target[name] = value
		}
	}
}
