package baseline

import (
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
)

// Besides replacing tables, an earlier migration may have written two kinds of values into main.cf and master.cf. Its record lists them:
//
//	local unix - n n - - local -o alias_maps=hash:/var/lib/postraft-mirrors/aliases   an assignment, which is a whole value
//	virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf                            a prefix, which is only the "proxy:"
//
// This file removes them from the baseline. A migration thus decides about each of them again, and a revert needs no step of its own.
//
// The record stores a third kind in the same list as the prefixes, from which only the parameter tells it apart:
//
//	proxy_read_maps = ... proxy:mysql:/etc/postfix/alias.cf                           an approval, which lets proxymap(8) open the table
//
// Approvals stay in the baseline, because running processes may still need them.

// ReadApprovals is the parameter that lists the tables which proxymap(8) may open for lookups.
const ReadApprovals = "proxy_read_maps"

// IsApproval reports whether an entry of Record.Prefixes stands for an approval.
func IsApproval(entry migration.Prefix) bool {
	return entry.Parameter == ReadApprovals
}

// undoAssignments gives each assigned parameter its previous value in the baseline, and removes the assignments from the record.
// The plan records those that it makes again.
func (b *Baseline) undoAssignments() {
	for _, assigned := range b.Record.Assignments {
		parameter := b.Settings.ByName[assigned.Parameter]
		if parameter == nil || !observe.IsSameList(parameter.Raw, assigned.Value) {
			continue // The operator has changed the value since, so it stays.
		}
		if assigned.IsNew {
			b.Settings.Remove(parameter)
		} else {
			b.Settings.Set(parameter, assigned.Before)
		}
	}
	b.Record.Assignments = nil
}

// undoProxyPrefixes removes each "proxy:" that a migration has added. The record keeps its list, because RecordedEntry still needs that to
// tell the migration's words from the operator's.
func (b *Baseline) undoProxyPrefixes() {
	renames := Renames{}
	for _, parameter := range b.Settings.Parameters {
		for _, word := range b.Settings.TableWords(parameter) {
			entry, isRecorded := b.RecordedEntry(parameter, word)
			if !isRecorded || IsApproval(entry) {
				continue
			}
			written := parameter.Raw[word.From:word.To]
			renames.Add(parameter, word, strings.TrimPrefix(written, "proxy:"))
		}
	}
	b.rename(renames)
}

// RecordedEntry returns the prefix or approval for a word of a parameter, and whether the record lists it.
func (b *Baseline) RecordedEntry(parameter *observe.Parameter, word *maincf.TableWord) (entry migration.Prefix, isRecorded bool) {
	table := b.expandIfPossible(word.Text)
	entry = migration.Prefix{Parameter: parameter.String(), Table: table}
	return entry, slices.Contains(b.Record.Prefixes, entry)
}
