package tables_test

// This file is the memory of the model: it records which values of each key have been written since a restore.
//
// A key can have a permanent value, a "manual" value from a put with an expiry, and one ban for each fail2ban jail. A command can write
// a value without changing it. For example, a delete writes both the permanent and the manual value, even if the key had only one of them.
// The undo of the restore must leave every written value alone.

import (
	"slices"
	"time"
)

// A changeKind says which values of a key a command writes.
type changeKind int

const (
	// writesChanged is for a command that writes only the values that it changes, such as a ban.
	writesChanged changeKind = iota

	// importsTable is like writesChanged, but for a command for a whole table.
	importsTable

	// dropsTable is like writesBoth, but for all keys.
	dropsTable

	// writesBoth is for a put or a delete, which writes the permanent and the manual value.
	writesBoth

	// writesBothIfUnambiguous is for a conditional write, such as a batch, --member or "replace". It counts as writesBoth, unless "delete
	// --temporary" could have had the same effect. The history cannot tell the commands apart then, so writesChanged applies.
	writesBothIfUnambiguous

	// cancelsWrite is for an undo. If it brings back all values that a write has altered, it cancels that write, and the later writes of
	// those values. Otherwise, if it returns a key to its state before a write, it cancels that write and all later ones.
	cancelsWrite

	// cancelsWrites is for a restore. It goes on to cancel earlier writes, until it has cancelled one of a whole table.
	cancelsWrites
)

// isOfWholeTable reports whether a command is not one for single entries.
func (kind changeKind) isOfWholeTable() bool {
	return slices.Contains([]changeKind{importsTable, dropsTable, cancelsWrite, cancelsWrites}, kind)
}

// A modelWrite is one write of a key since the restore.
type modelWrite struct {
	kind     changeKind
	time     time.Time
	previous keyState // the key before the write
	result   keyState // the key after the write
	values   []string // the names of the written values
}

// A modelTable is what the model knows of one table.
type modelTable struct {
	before tableState              // just before the restore
	after  tableState              // just after the restore
	writes map[string][]modelWrite // since the restore, by key, oldest first

	changeCount      int  // how many commands have changed the table since the restore
	isRevertedByHand bool // The restore has dropped the table, and the first later command has brought it back.
	isSynced         bool // A database or a watched file has been imported since the restore.
	isRenamed        bool
}

// recordCommand records a command, given the table before and after the command.
func (m *modelTable) recordCommand(kind changeKind, before, after tableState, now time.Time) {
	if sameTable(before, after, now) {
		return
	}
	m.changeCount++
	wasDroppedByRestore := m.after == nil
	if m.changeCount == 1 && wasDroppedByRestore && sameTable(m.before, after, now) {
		m.isRevertedByHand = true
	}
	for _, key := range sortedKeysOf(before, after) {
		if sameKeyState(before[key], after[key], now) {
			continue
		}
		writes := m.writes[key]
		if remaining, hasReverted := withoutUndoneWrite(writes, before[key], after[key], now); hasReverted && kind == cancelsWrite {
			m.writes[key] = remaining
			continue
		}
		if remaining, hasReverted := uncancelledWrites(kind, after[key], writes, now); hasReverted {
			m.writes[key] = remaining
			continue
		}
		written := valuesWrittenBy(kind, before[key], after[key], now)
		m.writes[key] = append(writes, modelWrite{kind: kind, time: now, previous: before[key], result: after[key], values: written})
	}
}

// recordRepeatedWrite records a put or a delete that has left a key as it was.
func (m *modelTable) recordRepeatedWrite(key string, state keyState) {
	write := modelWrite{kind: writesBoth, previous: state, result: state, values: []string{permanentValue, manualValue}}
	m.writes[key] = append(m.writes[key], write)
}

// isWritten reports whether a value of a key has been written since the restore.
func (m *modelTable) isWritten(key, valueName string) bool {
	return slices.ContainsFunc(m.writes[key], func(write modelWrite) bool {
		// Writing the manual value replaces all bans too.
		replacesTemporary := valueName != permanentValue && slices.Contains(write.values, manualValue)
		return replacesTemporary || slices.Contains(write.values, valueName)
	})
}

func sameKeyState(a, b keyState, now time.Time) bool {
	return len(differingValues(a, b, now)) == 0
}

// withoutUndoneWrite returns the writes that remain after an undo has brought back all values that one of them had altered. before and
// after are the key before and after the undo.
func withoutUndoneWrite(writes []modelWrite, before, after keyState, now time.Time) (remaining []modelWrite, hasReverted bool) {
	undone := differingValues(before, after, now)
	isOtherValue := func(name string) bool { return !slices.Contains(undone, name) }
	for i, write := range slices.Backward(writes) {
		altered := differingValues(write.previous, write.result, now)
		isNotBack := func(name string) bool { return write.previous.at(now)[name] != after[name] }
		if len(altered) == 0 || slices.ContainsFunc(altered, isOtherValue) || slices.ContainsFunc(undone, isNotBack) {
			continue
		}
		remaining = slices.Clone(writes[:i])
		for _, later := range writes[i+1:] {
			if slices.ContainsFunc(differingValues(later.previous, later.result, later.time), isOtherValue) {
				remaining = append(remaining, later)
			}
		}
		return remaining, true
	}
	return nil, false
}

// uncancelledWrites returns the writes that remain after a command has left a key in a state. hasReverted is false if all remain.
func uncancelledWrites(kind changeKind, state keyState, writes []modelWrite, now time.Time) (remaining []modelWrite, hasReverted bool) {
	if kind != cancelsWrite && kind != cancelsWrites {
		return writes, false
	}
	remaining = writes
	for {
		earlier, found := writesBefore(state, remaining, now)
		if !found {
			return remaining, hasReverted
		}
		if kind == cancelsWrite || writes[len(earlier)].kind.isOfWholeTable() {
			return earlier, true
		}
		remaining = earlier
		hasReverted = true
	}
}

// writesBefore returns the writes up to the last moment at which a key had a certain state. found is false if no write has left that state.
func writesBefore(state keyState, writes []modelWrite, now time.Time) (earlier []modelWrite, found bool) {
	for len(writes) > 0 {
		latest := writes[len(writes)-1]
		writes = writes[:len(writes)-1]
		if sameKeyState(latest.previous, state, now) {
			return writes, true
		}
	}
	return nil, false
}

// valuesWrittenBy returns the names of the values that a command has written, given a key before and after the command.
func valuesWrittenBy(kind changeKind, before, after keyState, now time.Time) []string {
	changed := differingValues(before, after, now)
	isPutOrDelete := kind == writesBoth || kind == writesBothIfUnambiguous || kind == dropsTable
	if !isPutOrDelete || after.isTemporary() {
		return changed
	}
	keepsPermanent := !slices.Contains(changed, permanentValue)
	deletesOnlyBans := len(after) == 0 && keepsPermanent && !slices.Contains(changed, manualValue)
	if deletesOnlyBans {
		return changed // Deleting a key that is only banned counts as an unban.
	}
	if kind == writesBothIfUnambiguous && keepsPermanent {
		return changed
	}
	return []string{permanentValue, manualValue}
}
