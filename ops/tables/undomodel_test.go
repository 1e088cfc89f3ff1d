package tables_test

// This file tests the undo of a restore against a model. Each seed does this:
//
//  1. Make random changes, save a snapshot, make more changes, and restore.
//  2. Make random changes of every kind (undochanges_test.go). The model is told the kind, and sees all tables before and after each.
//  3. Undo the restore, and compare all tables and the report with the model.
//
// The model knows which command was run, whereas the undo must conclude that from the history. They share no code.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/ops/tables"
)

// The values of a key are named permanentValue, personValue for a value that was put with an expiry, or after the jail that holds a ban.
const (
	permanentValue = "permanent"
	personValue    = "person"
)

// A seenValue is one value of a key.
type seenValue struct {
	text  string
	until int64 // in Unix seconds; 0 for a permanent value
}

type (
	seenKey    map[string]seenValue // by the name of the value
	seenTable  map[string]seenKey   // nil if the table does not exist; all rules of a regexp or pcre table are one key
	seenTables map[string]seenTable
)

// at returns the values that have not expired.
func (k seenKey) at(now time.Time) seenKey {
	active := seenKey{}
	for name, value := range k {
		if value.until == 0 || value.until > now.Unix() {
			active[name] = value
		}
	}
	return active
}

func (k seenKey) has(name string) bool {
	_, found := k[name]
	return found
}

func (k seenKey) isTemporary() bool {
	return len(k) > 1 || len(k) == 1 && !k.has(permanentValue)
}

// differingValues returns the names of the values in which two keys differ.
func differingValues(a, b seenKey, now time.Time) []string {
	a = a.at(now)
	b = b.at(now)
	var names []string
	for _, name := range slices.Concat([]string{permanentValue, personValue}, modelJails) {
		if a[name] != b[name] {
			names = append(names, name)
		}
	}
	return names
}

func sameTable(a, b seenTable, now time.Time) bool {
	for _, key := range keysOfAll(a, b) {
		if len(differingValues(a[key], b[key], now)) > 0 {
			return false
		}
	}
	return (a == nil) == (b == nil)
}

func keysOfAll(all ...seenTable) []string {
	keys := seenTable{}
	for _, table := range all {
		maps.Copy(keys, table)
	}
	return slices.Sorted(maps.Keys(keys))
}

// A changeKind says which values a command writes.
type changeKind int

const (
	writesChanged changeKind = iota // the values that it changes
	writesBoth                      // both values of each key that it changes
	writesLikePut                   // a command whose record may be that of a put or a delete; see valuesWrittenBy
	cancelsWrite                    // an undo
)

// valuesWrittenBy returns the values that a command has written, which has turned a key from before into after.
func valuesWrittenBy(kind changeKind, key string, before, after seenKey, now time.Time) []string {
	changed := differingValues(before, after, now)
	if kind != writesBoth && kind != writesLikePut || after.isTemporary() {
		return changed
	}
	looksLikeUnban := len(after) == 0 && !slices.Contains(changed, permanentValue) && !slices.Contains(changed, personValue)
	looksLikeEarlyEnd := !slices.Contains(changed, permanentValue)
	looksLikeReplace := slices.Contains(modelKeysByType[dict.TypeHash], key) && swapsOneAddress(before[permanentValue], after[permanentValue])
	if looksLikeUnban || kind == writesLikePut && (looksLikeEarlyEnd || looksLikeReplace) {
		return changed
	}
	return []string{permanentValue, personValue}
}

// swapsOneAddress reports whether a permanent value has kept its note, and has lost one address or has got another one in its place.
func swapsOneAddress(before, after seenValue) bool {
	oldList, oldNote, _ := strings.Cut(before.text, noteMark)
	newList, newNote, _ := strings.Cut(after.text, noteMark)
	countMissing := func(list, from string) int {
		return len(slices.DeleteFunc(strings.Split(list, ", "), func(address string) bool { return strings.Contains(from, address) }))
	}
	return newList != "" && oldNote == newNote && countMissing(oldList, newList) == 1 && countMissing(newList, oldList) <= 1
}

// A modelWrite is one write of a key since the restore.
type modelWrite struct {
	previous seenKey
	values   []string
}

// A modelTable is what the model knows of one table.
type modelTable struct {
	before, after seenTable               // the restore
	writes        map[string][]modelWrite // by key, oldest first

	changeCount      int
	isRevertedByHand bool // the restore has dropped the table, and the first change has brought it back
	isSynced         bool
	isRenamed        bool
}

// write notes one command, which has turned the table before into after.
func (m *modelTable) write(kind changeKind, before, after seenTable, now time.Time) {
	if sameTable(before, after, now) {
		return
	}
	m.changeCount++
	if m.changeCount == 1 && m.after == nil && sameTable(m.before, after, now) {
		m.isRevertedByHand = true
	}
	for _, key := range keysOfAll(before, after) {
		if len(differingValues(before[key], after[key], now)) == 0 {
			continue
		}
		writes := m.writes[key]
		last := len(writes) - 1
		if kind == cancelsWrite && last >= 0 && len(differingValues(writes[last].previous, after[key], now)) == 0 {
			m.writes[key] = writes[:last]
			continue
		}
		m.writes[key] = append(writes, modelWrite{previous: before[key], values: valuesWrittenBy(kind, key, before[key], after[key], now)})
	}
}

// isWritten reports whether a value of a key has been written since the restore. A person's temporary value replaces all bans.
func (m *modelTable) isWritten(key, value string) bool {
	return slices.ContainsFunc(m.writes[key], func(write modelWrite) bool {
		return slices.Contains(write.values, value) || value != permanentValue && slices.Contains(write.values, personValue)
	})
}

// undoneKey returns a key as it must be after the undo, and whether it must be reported as kept.
func (m *modelTable) undoneKey(key string, current seenKey, now time.Time) (want seenKey, isKept bool) {
	want = m.before[key].at(now)
	for _, name := range differingValues(want, current, now) {
		if m.isWritten(key, name) {
			delete(want, name)
			if current.has(name) {
				want[name] = current[name]
			}
		}
	}
	// A ban that ends before a person's value is not stored.
	for _, jail := range modelJails {
		if want[jail].until < want[personValue].until {
			delete(want, jail)
		}
	}
	restored := differingValues(m.before[key], m.after[key], now)
	return want, slices.ContainsFunc(restored, func(name string) bool { return m.isWritten(key, name) })
}

// An undoResult is what the undo has done to one table.
type undoResult struct {
	current, got seenTable // before and after the undo
	keptKeys     []string
	isKept       bool
	isSkipped    bool
}

// check returns the ways in which the undo of one table differs from the model.
func (m *modelTable) check(name string, result undoResult, now time.Time) []string {
	isRestored := !sameTable(m.before, m.after, now)
	isCreated := m.before == nil && m.after != nil
	isDropped := m.before != nil && m.after == nil
	switch {
	case isCreated && m.isRenamed && result.current != nil:
		return result.checkKeptWhole(now)
	case m.isSynced:
		return m.checkSynced(result, now)
	case isDropped && result.current == nil:
		return faultUnless(sameTable(result.got, m.before, now), "the dropped table returns as %v, want %v", result.got, m.before)
	case m.isRevertedByHand, !isRestored, isCreated && result.current == nil:
		return faultUnless(sameTable(result.got, result.current, now), "the table becomes %v, want %v", result.got, result.current)
	case result.current == nil:
		return result.checkKeptWhole(now)
	case hasRules(name) && m.isWritten(rulesKey, permanentValue) && !sameTable(result.current, m.before, now):
		if isCreated && len(result.current) == 0 {
			return faultUnless(len(result.got) == 0, "the emptied table becomes %v", result.got)
		}
		return result.checkKeptWhole(now)
	default:
		return m.checkKeys(name, result, now)
	}
}

func (m *modelTable) checkKeys(name string, result undoResult, now time.Time) []string {
	faults := faultUnless(!result.isKept || hasRules(name), "the table is kept as a whole")
	faults = append(faults, faultUnless(result.got != nil || m.before == nil, "the table is dropped")...)
	for _, key := range keysOfAll(m.before, m.after, result.current, result.got) {
		want, isKept := m.undoneKey(key, result.current[key], now)
		if !maps.Equal(result.got[key], want) {
			faults = append(faults, fmt.Sprintf("%s is %v, want %v", key, result.got[key], want))
		}
		// No key is reported if the table ends as it was before the restore, because it is dropped or was recreated by hand.
		isReported := slices.Contains(result.keptKeys, key)
		mayBeSilent := hasRules(name) || sameTable(result.got, m.before, now)
		if isReported != isKept && (isReported || !mayBeSilent) {
			faults = append(faults, fmt.Sprintf("%s is reported as kept: %t, want %t", key, isReported, isKept))
		}
	}
	return faults
}

// checkSynced ensures that a synchronized table keeps its permanent values, and that only its temporary values follow the rule.
func (m *modelTable) checkSynced(result undoResult, now time.Time) []string {
	isReverted := sameTable(m.before, m.after, now) || sameTable(m.before, result.current, now)
	faults := faultUnless(result.isSkipped || isReverted, "the synchronized table is not reported as skipped")
	for _, key := range keysOfAll(m.before, result.current, result.got) {
		got := result.got[key]
		gotValue, _, _ := strings.Cut(got[permanentValue].text, noteMark)
		wantValue, _, _ := strings.Cut(result.current[key][permanentValue].text, noteMark)
		faults = append(faults, faultUnless(gotValue == wantValue, "the synchronized %s is %q, want %q", key, gotValue, wantValue)...)

		if m.before != nil && result.current != nil {
			want, _ := m.undoneKey(key, result.current[key], now)
			isOtherValue := func(name string) bool { return name != permanentValue }
			isRight := !slices.ContainsFunc(differingValues(got, want, now), isOtherValue)
			faults = append(faults, faultUnless(isRight, "the synchronized %s is %v, want the temporary values of %v", key, got, want)...)
		}
	}
	return faults
}

func (r undoResult) checkKeptWhole(now time.Time) []string {
	return faultUnless(r.isKept && sameTable(r.got, r.current, now), "the table is %v, kept %t, want it kept as %v", r.got, r.isKept, r.current)
}

func faultUnless(isRight bool, format string, arguments ...any) []string {
	if isRight {
		return nil
	}
	return []string{fmt.Sprintf(format, arguments...)}
}

// TestUndoRestore_Model ensures that the undo of a restore keeps each value that a later change has written, reverts all others, and
// reports exactly what it has kept.
func TestUndoRestore_Model(t *testing.T) {
	const seeds = 100
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newModelSite(t, seed)
				s.fill()
				s.makeChanges(12)
				s.saveBackup()
				s.makeChanges(20)
				index := s.restoreBackup()
				s.makeChanges(1 + s.random.IntN(30))
				s.undoAndCheck(index)
				if t.Failed() {
					t.Log("the commands were:\n" + strings.Join(s.commands, "\n"))
				}
			})
		})
	}
}

func (s *modelSite) hasRestoredAnything() bool {
	for _, table := range s.model {
		if !sameTable(table.before, table.after, time.Now()) {
			return true
		}
	}
	return false
}

func (s *modelSite) undoAndCheck(index uint64) {
	current := s.look()
	result, err := attempt(s.t.Context(), s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true})
	if errors.Is(err, cluster.ErrRefused) && !s.hasRestoredAnything() {
		return
	}
	if err != nil {
		s.t.Errorf("the undo fails: %v", err)
		return
	}
	got := s.look()
	undone := result.Undone
	for _, name := range slices.Sorted(maps.Keys(modelTypes)) {
		result := undoResult{
			current:   current[name],
			got:       got[name],
			keptKeys:  undone.KeptKeys[name],
			isKept:    slices.ContainsFunc(undone.KeptTables, func(kept tables.KeptTable) bool { return kept.Table == name }),
			isSkipped: slices.Contains(undone.Skipped, name),
		}
		var faults []string
		if result.isKept {
			faults = result.checkKeptWhole(time.Now())
		}
		// If one table has taken the name of another, the name no longer says which is meant. TestUndoRestore_Renamed has those cases.
		if !s.hasTakeover[modelTypes[name]] {
			faults = append(faults, s.model[name].check(name, result, time.Now())...)
		}
		for _, fault := range faults {
			s.t.Errorf("table %s: %s", name, fault)
		}
	}
}
