package postfix

// This file has the scenario of TestPrintedUndo in which the site is busy: it keeps changing between a full restore and its undo.
//
// Invariant: after the undo, each key outside the cache of verify(8) has its later change if there was one, and otherwise its state from
// before the restore. The cache again has the address that the restore has removed. The steps are:
//
//  1. Save a snapshot, and change the tables, so that a restore has to replace, drop and create some.
//  2. Note all values as the expected ones, and restore the snapshot.
//  3. Make random changes, and copy the effect of each into the expected values.
//  4. Paste the undo that the restore has printed, and compare.
//
// Random commands come from templates. s.expand replaces {N} with a random number, and {a|b} with either a or b. For example,
// "{put t k DEFER-{N}|delete t k}" may become "put t k DEFER-4711".

import (
	"fmt"
	"maps"
	"strings"

	"postraft/cmd/internal/kit"
	"postraft/dict"
)

// A restoreEffect says what the restore of the snapshot does to a table.
type restoreEffect int

const (
	replacedByRestore restoreEffect = iota // The table exists both in the snapshot and just before the restore.
	droppedByRestore                       // The table was created after the snapshot.
	createdByRestore                       // The table was dropped after the snapshot.
)

// busyTables are the tables that get random changes.
var busyTables = []struct {
	name      string
	tableType string
	effect    restoreEffect
}{
	{name: "busy", tableType: dict.TypeHash, effect: replacedByRestore},
	{name: "busy_networks", tableType: dict.TypeCIDR, effect: replacedByRestore},
	{name: "recent", tableType: dict.TypeHash, effect: droppedByRestore},
	{name: "recent_networks", tableType: dict.TypeCIDR, effect: droppedByRestore},
	{name: "retired", tableType: dict.TypeHash, effect: createdByRestore},
}

// busyKeys are valid in both types of table.
var busyKeys = []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}

// siteValues has the values of all tables, under names such as "busy 192.0.2.1 permanent" and "busy 192.0.2.1 temporary".
type siteValues map[string]string

// undoRestoreOnBusySite runs the scenario once.
func (s *undoSite) undoRestoreOnBusySite() {
	s.saveBusySnapshot()
	s.changeTablesAfterSnapshot()
	cachedAddress := s.expand("learned{N}@relay.test")
	s.awaitVerified(cachedAddress) // verify(8) stores the address in its cache.
	want := s.values()

	restoreCommand := s.selectAgent("snapshot restore busy.snapshot") // a whole command line, with a flag or variable for the agent
	restoreOutput, err := s.paste(restoreCommand)
	kit.Must(s.t, err)
	if s.isCached(cachedAddress) {
		s.t.Errorf("the full restore has left %s in the cache", cachedAddress)
	}

	s.trackChange(want, s.recreateDroppedTables)
	for _, edit := range s.randomEdits() {
		s.t.Log(edit)
		s.trackEdit(want, strings.Fields(edit))
	}
	s.awaitVerified(s.expand("later{N}@relay.test")) // The cache changes after the restore too.

	s.pasteAll(printedUndo(restoreOutput))
	if got := s.values(); !maps.Equal(got, want) {
		s.t.Fatalf("the undo has left\n%q, want\n%q", got, want)
	}
	if !s.isCached(cachedAddress) {
		s.t.Errorf("the undo has not restored %s in the cache", cachedAddress)
	}
}

// saveBusySnapshot saves busy.snapshot, which has all busyTables except the ones that the restore is to drop.
func (s *undoSite) saveBusySnapshot() {
	for _, table := range busyTables {
		s.agent.Command("", "table", "drop", table.name) // The previous round may have left the table.
		s.createBusyTable(table.name, table.tableType)
	}
	for _, table := range busyTables {
		if table.effect == droppedByRestore {
			s.agent.Must("", "table", "drop", table.name)
		}
	}
	s.mustRun("snapshot save busy.snapshot --force")
}

// changeTablesAfterSnapshot drops the tables that the restore is to create, and gives each other table new entries and a ban.
func (s *undoSite) changeTablesAfterSnapshot() {
	for _, table := range busyTables {
		if table.effect == createdByRestore {
			s.agent.Must("", "table", "drop", table.name)
			continue
		}
		s.agent.Must(s.randomText(), "table", "import", table.name, "-", "--type", table.tableType, "--force")
		ban := s.expand("ban --for 1h --host mx1 --jail sasl " + table.name + " 192.0.2.{1|2|3|4} REJECT")
		s.agent.Must("", strings.Fields(ban)...)
	}
}

// recreateDroppedTables creates the tables that the restore has dropped: one with entries, and one empty.
func (s *undoSite) recreateDroppedTables() {
	s.createBusyTable("recent", dict.TypeHash)
	s.agent.Must("", "table", "create", "recent_networks", "--type", dict.TypeCIDR)
}

// createBusyTable creates a table with random entries.
func (s *undoSite) createBusyTable(name, tableType string) {
	s.agent.Must(s.randomText(), "table", "import", name, "-", "--type", tableType)
}

// isCached reports whether the cache of verify(8) has an address.
func (s *undoSite) isCached(address string) bool {
	_, exitCode := s.agent.Command("", "get", undoCache, address)
	return exitCode == 0
}

// trackEdit runs a put, delete or ban, and updates want. A put or delete also writes the temporary value, so no earlier ban may return.
func (s *undoSite) trackEdit(want siteValues, arguments []string) {
	s.trackChange(want, func() {
		_, exitCode := s.agent.Command("", arguments...) // The deletion of a missing key fails, and writes nothing.
		if exitCode == 0 && arguments[0] != "ban" {
			table, key := arguments[1], arguments[2]
			delete(want, table+" "+key+" temporary")
		}
	})
}

// trackChange runs change, and updates want with each value that change has added, modified or deleted.
func (s *undoSite) trackChange(want siteValues, change func()) {
	before := s.values()
	change()
	after := s.values()
	for name := range before {
		if _, remains := after[name]; !remains {
			delete(want, name)
		}
	}
	for name, value := range after {
		if before[name] != value {
			want[name] = value
		}
	}
}

// randomKeys returns count different elements of busyKeys.
func (s *undoSite) randomKeys(count int) []string {
	var keys []string
	for _, i := range s.random.Perm(len(busyKeys))[:count] {
		keys = append(keys, busyKeys[i])
	}
	return keys
}

// randomText returns the text of a table with at least one of busyKeys, but not all of them.
func (s *undoSite) randomText() string {
	count := 1 + s.random.IntN(len(busyKeys)-1)
	var text strings.Builder
	for _, key := range s.randomKeys(count) {
		text.WriteString(s.expand(key + " REJECT-{N}\n"))
	}
	return text.String()
}

// randomEdits returns the arguments of commands that put, delete or ban half of the keys of each table.
func (s *undoSite) randomEdits() []string {
	const template = "{put TABLE KEY DEFER-{N}|delete TABLE KEY|ban --for 2h --host mx2 --jail rcpt TABLE KEY DEFER}"
	var edits []string
	for _, table := range busyTables {
		for _, key := range s.randomKeys(len(busyKeys) / 2) {
			edit := strings.NewReplacer("TABLE", table.name, "KEY", key).Replace(template)
			edits = append(edits, s.expand(edit))
		}
	}
	return edits
}

// values returns the permanent and the temporary values of all tables except the cache.
func (s *undoSite) values() siteValues {
	values := siteValues{}
	for name, table := range s.tables().Each() {
		if name == undoCache {
			continue
		}
		for key, value := range table.Permanent().All() {
			words := strings.Fields(string(value))
			if table.Type == dict.TypeCIDR && len(words) > 0 {
				// A cidr table stores "NETWORK ACTION" under a line number, which an undo need not keep. So the network serves as the key.
				network, action := words[0], strings.Join(words[1:], " ")
				values[name+" "+network+" permanent"] = action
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
