package baseline

import (
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/feature/adopted"
)

// Besides replacing tables, a migration writes two kinds of values that follow from those tables, and lists them in its record:
//
//	local unix - n n - - local -o alias_maps=hash:/var/lib/postraft-mirrors/aliases   an assignment, which is a whole value
//	virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf                            a prefix, which is only the "proxy:"
//
// This file removes both from the baseline. A migration thus decides about each of them again, and a revert needs no step of its own.
//
// Record.Prefixes also lists approvals, which are the tables that a migration has added to proxy_read_maps. Those stay in the baseline,
// because running processes may still need them.

// ReadApprovals is the parameter that lists the tables which proxymap(8) may open for lookups.
const ReadApprovals = "proxy_read_maps"

// IsApproval reports whether an entry of Record.Prefixes stands for an approval.
func IsApproval(entry adopted.Prefix) bool {
	return entry.Parameter == ReadApprovals
}

// undoAssignments gives each assigned parameter its previous value in the baseline, and removes the assignments from the record.
func (b *Baseline) undoAssignments() {
	for _, assigned := range b.Record.Assignments {
		parameter := b.Settings.ByName[assigned.Parameter]
		if parameter == nil || observe.WithCommas(parameter.Raw) != observe.WithCommas(assigned.Value) {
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

// undoProxyPrefixes removes the prefixes of the record from the baseline. It leaves the approvals.
func (b *Baseline) undoProxyPrefixes() {
	renames := Renames{}
	for _, parameter := range b.Settings.Parameters {
		for _, word := range b.Settings.TableWords(parameter) {
			if entry, isRecorded := b.RecordedEntry(parameter, word); isRecorded && !IsApproval(entry) {
				renames.Add(parameter, word, strings.TrimPrefix(parameter.Raw[word.From:word.To], "proxy:"))
			}
		}
	}
	b.rename(renames)
}

// RecordedEntry returns the prefix or approval for a word of a parameter, and whether the record lists it.
func (b *Baseline) RecordedEntry(parameter *observe.Parameter, word *maincf.TableWord) (entry adopted.Prefix, isRecorded bool) {
	table, _ := b.Settings.Expand(word.Text)
	entry = adopted.Prefix{Parameter: parameter.String(), Table: table}
	return entry, slices.Contains(b.Record.Prefixes, entry)
}
