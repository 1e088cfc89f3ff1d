package plan

// A migration describes the tables that it finds, and its output ends up in logs. This file keeps passwords out of those descriptions.
// They can be in the name of a table, as in static:user:password, in its values, and in the warnings that quote its lines.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/verify"
)

// hidden is shown in place of a password.
const hidden = "(hidden)"

// ShownName returns the name of the table, or of a pipemap or unionmap around it, without the passwords that are part of it.
func (t *Table) ShownName(name dict.Name) dict.Name {
	hasContent := name.Type == "static" || strings.HasPrefix(name.Map, "{")
	if t.HasPasswords() && hasContent {
		name.Map = hidden
	}
	return name
}

// ShownDifferences returns some differences of the table without passwords.
func (t *Table) ShownDifferences(differences []verify.Difference) []verify.Difference {
	if !t.HasPasswords() {
		return differences
	}
	shown := slices.Clone(differences)
	for i := range shown {
		shown[i].Postfix.Value = hidden
		shown[i].Raft.Value = hidden
	}
	return shown
}

// ShownWarnings returns the warnings about the lines of a loaded table without passwords.
func (t *Table) ShownWarnings() []dict.Problem {
	if !t.HasPasswords() {
		return t.Source.Warnings
	}
	shown := slices.Clone(t.Source.Warnings)
	for i := range shown {
		shown[i].Text = "it is invalid or repeats a key; for details, run: postraft check"
	}
	return shown
}
