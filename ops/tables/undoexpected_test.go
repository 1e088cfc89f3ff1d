package tables_test

// This file says what the model expects of one table after the undo of a restore. Each check returns the problems that it finds.
//
// The model (modelTable) has the table before and after the restore, and knows which values were written later. The usual expectation
// is that a written value stays, and that every other value returns to its state before the restore. The exceptions concern whole tables:
//
//	since the restore, the table was            the undo
//	renamed, after the restore had created it   keeps the table, and reports it
//	dropped                                     keeps it dropped, and reports it
//	edited, and is a regexp or pcre table       keeps the table, and reports it
//	synchronized from a database or a file      reverts only notes and temporary values
//	reverted by hand                            changes nothing

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// An undoResult is what the undo has done to one table.
type undoResult struct {
	current tableState // just before the undo
	got     tableState // just after the undo

	// These fields come from the report of the undo.
	keptKeys     []string // the keys that were not reverted
	revertedKeys []string // the keys that were reverted, although a later change had touched them
	isKept       bool     // The whole table was not reverted.
	isSkipped    bool     // The entries were not reverted, because the table is synchronized.
}

// check returns the ways in which the undo of one table differs from the model. The first case that applies decides.
func (m *modelTable) check(name string, result undoResult, now time.Time) []string {
	changedByRestore := !sameTable(m.before, m.after, now)
	createdByRestore := m.before == nil && m.after != nil
	droppedByRestore := m.before != nil && m.after == nil
	exists := result.current != nil
	needsNoUndo := !changedByRestore || m.isRevertedByHand || (createdByRestore && !exists)
	hasEditedRules := isRegexpOrPCRE(name) && m.isWritten(rulesKey, permanentValue) && !sameTable(result.current, m.before, now)

	switch {
	case createdByRestore && m.isRenamed && exists:
		return result.checkKeptUnchanged(now)
	case m.isSynced:
		return m.checkSynced(result, now)
	case droppedByRestore && !exists:
		return problemUnless(sameTable(result.got, m.before, now), "the dropped table returns as %v, want %v", result.got, m.before)
	case needsNoUndo:
		return problemUnless(sameTable(result.got, result.current, now), "the table becomes %v, want %v", result.got, result.current)
	case !exists:
		return result.checkKeptUnchanged(now)
	case hasEditedRules && createdByRestore && len(result.current) == 0:
		return problemUnless(len(result.got) == 0, "the emptied table becomes %v", result.got)
	case hasEditedRules:
		return result.checkKeptUnchanged(now)
	default:
		return m.checkKeys(name, result, now)
	}
}

// checkKeptUnchanged checks that the undo has left the table unchanged, and has reported it as kept.
func (r undoResult) checkKeptUnchanged(now time.Time) []string {
	isUnchanged := sameTable(r.got, r.current, now)
	return problemUnless(r.isKept && isUnchanged, "the table is %v, kept %t, want it kept as %v", r.got, r.isKept, r.current)
}

// checkKeys checks the usual expectation: the values of each key, and whether the key is reported as kept.
func (m *modelTable) checkKeys(name string, result undoResult, now time.Time) []string {
	var problems []string
	if result.isKept && !isRegexpOrPCRE(name) {
		problems = append(problems, "the table is kept as a whole")
	}
	if result.got == nil && m.before != nil {
		problems = append(problems, "the table is dropped")
	}
	// The report need not list keys if the table has none, or if it ends exactly as it was before the restore.
	mayOmitKeys := isRegexpOrPCRE(name) || sameTable(result.got, m.before, now)
	for _, key := range sortedKeysOf(m.before, m.after, result.current, result.got) {
		want := m.expectedKey(key, result.current[key], now)
		if !maps.Equal(result.got[key], want) {
			problems = append(problems, fmt.Sprintf("%s is %v, want %v", key, result.got[key], want))
		}
		isReported := slices.Contains(result.keptKeys, key)
		isKept := m.isKeyKept(key, now)
		isWronglyReported := isReported && !isKept
		isWronglyOmitted := !isReported && isKept && !mayOmitKeys
		if isWronglyReported || isWronglyOmitted {
			problems = append(problems, fmt.Sprintf("%s is reported as kept: %t, want %t", key, isReported, isKept))
		}
		isNamed := isReported || slices.Contains(result.revertedKeys, key)
		isTouchedByBoth := m.isTouchedByBoth(key, now)
		if isNamed && !isTouchedByBoth || !isNamed && isTouchedByBoth && !mayOmitKeys {
			problems = append(problems, fmt.Sprintf("%s is named: %t, want %t", key, isNamed, isTouchedByBoth))
		}
	}
	return problems
}

// checkNothingIsSilent checks that each value which the restore has changed returns, or that the undo names its key or its table. It does
// not depend on what the model knows of the later commands.
func (m *modelTable) checkNothingIsSilent(result undoResult, now time.Time) []string {
	if result.isKept || result.isSkipped || m.isRevertedByHand {
		return nil
	}
	var problems []string
	for _, key := range sortedKeysOf(m.before, m.after) {
		notReturned := differingValues(m.before[key], result.got[key], now)
		isMissing := slices.ContainsFunc(differingValues(m.before[key], m.after[key], now), func(valueName string) bool {
			return slices.Contains(notReturned, valueName)
		})
		if isMissing && !slices.Contains(result.keptKeys, key) && !slices.Contains(result.revertedKeys, key) {
			problems = append(problems, fmt.Sprintf("%s is %v instead of %v, and is not named", key, result.got[key], m.before[key]))
		}
	}
	return problems
}

// checkSynced checks that a synchronized table keeps its permanent values, and that its temporary values meet the usual expectation.
func (m *modelTable) checkSynced(result undoResult, now time.Time) []string {
	needsNoUndo := sameTable(m.before, m.after, now) || sameTable(m.before, result.current, now)
	problems := problemUnless(result.isSkipped || needsNoUndo, "the synchronized table is not reported as skipped")
	for _, key := range sortedKeysOf(m.before, result.current, result.got) {
		got := result.got[key]
		gotValue := got.permanentWithoutNote()
		wantValue := result.current[key].permanentWithoutNote()
		if gotValue != wantValue {
			problems = append(problems, fmt.Sprintf("the synchronized %s is %q, want %q", key, gotValue, wantValue))
		}
		if m.before == nil || result.current == nil {
			continue
		}
		want := m.expectedKey(key, result.current[key], now)
		isTemporary := func(valueName string) bool { return valueName != permanentValue }
		if slices.ContainsFunc(differingValues(got, want, now), isTemporary) {
			problems = append(problems, fmt.Sprintf("the synchronized %s is %v, want the temporary values of %v", key, got, want))
		}
	}
	return problems
}

// expectedKey returns a key as it must be after the undo: as before the restore, except for the values that were written later.
func (m *modelTable) expectedKey(key string, current keyState, now time.Time) keyState {
	want := m.before[key].at(now)
	for _, valueName := range differingValues(want, current, now) {
		if !m.isWritten(key, valueName) {
			continue
		}
		if current.has(valueName) {
			want[valueName] = current[valueName]
		} else {
			delete(want, valueName)
		}
	}
	// A put with an expiry overrides a ban. If the ban also expires first, it can never apply, so postraft does not store it.
	for _, jail := range modelJails {
		if want[jail].until < want[manualValue].until {
			delete(want, jail)
		}
	}
	return want
}

// isKeyKept reports whether a value that the restore has changed was written again later. The undo must then report the key.
func (m *modelTable) isKeyKept(key string, now time.Time) bool {
	changedByRestore := differingValues(m.before[key], m.after[key], now)
	return slices.ContainsFunc(changedByRestore, func(valueName string) bool { return m.isWritten(key, valueName) })
}

// isTouchedByBoth reports whether the restore has changed a key that was written later. The undo must then name the key. A ban or an
// unban counts only if it makes the undo keep the key, or if the restore has changed the permanent value.
func (m *modelTable) isTouchedByBoth(key string, now time.Time) bool {
	changedByRestore := differingValues(m.before[key], m.after[key], now)
	if slices.Contains(changedByRestore, permanentValue) {
		return len(m.writes[key]) > 0
	}
	return m.isKeyKept(key, now) || len(changedByRestore) > 0 && m.isWritten(key, permanentValue)
}

func (k keyState) permanentWithoutNote() string {
	value, _, _ := strings.Cut(k[permanentValue].text, noteSeparator)
	return value
}

// problemUnless returns one formatted problem, or none if isRight is true.
func problemUnless(isRight bool, format string, arguments ...any) []string {
	if isRight {
		return nil
	}
	return []string{fmt.Sprintf(format, arguments...)}
}
