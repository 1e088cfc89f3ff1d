package service

// This file warns of the edits of migrated files that a restore reverts, and says how to bring them in again.
//
// The advice must lose nothing. A file lacks whatever was changed with put, in the console or on another relay, and its import would
// overwrite that. The agent can neither read the file of another relay nor foresee later changes. So the advice starts with the undo of
// single keys, which refuses a key that has changed again, and it has the operator compare the file with the table before an import.

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/tables"
)

// A revertedFile is a migrated file whose edits a restore reverts, with the facts about its table that decide the advice.
type revertedFile struct {
	tables.RevertedEdits
	table      string
	version    uint64 // of the table before the restore
	isDropped  bool   // the restore drops the table
	hasRules   bool   // it is a pattern table
	hasAliases bool   // the file has the format of aliases(5)
}

// A revertedEditWarner is the Adviser that names each revertedFile.
type revertedEditWarner struct {
	relays Relays
	files  []revertedFile // for the latest plan
}

func (w *revertedEditWarner) Inspect(ctx context.Context, plan *tables.Plan) error {
	w.files = nil
	for _, table := range plan.Tables {
		for _, edits := range plan.RevertedEdits(table) {
			before := plan.Peek(table.Name)
			w.files = append(w.files, revertedFile{
				RevertedEdits: edits,
				table:         table.Name,
				version:       before.Version,
				isDropped:     table.After() == nil,
				hasRules:      dict.IsPattern(before.Type),
				hasAliases:    holdsLocalAliases(w.relays.Usage(ctx), table.Name),
			})
		}
	}
	return nil
}

func (w *revertedEditWarner) Report(_ context.Context, result *Result) {
	for _, file := range w.files {
		result.Warnings = append(result.Warnings, api.Warning{
			Kind:   api.WarnRevertedEdit,
			Table:  file.table,
			Nodes:  []string{file.Origin.Node},
			Text:   file.describe(),
			Advice: file.advice(result.Index),
		})
	}
}

// holdsLocalAliases reports whether local(8) on some relay reads a table or its mirror.
func holdsLocalAliases(usage catalog.Usage, table string) bool {
	isAliasUse := func(use catalog.Use) bool { return catalog.Of(use).Role == catalog.LocalAliases }
	return usage.HasLocalAliasesIn(table) || slices.ContainsFunc(usage.Uses(table), isAliasUse)
}

// paths returns the path of the file. If the agent has merged several files as one change, the history has all their paths for each
// table. A table is usually named after its file, and otherwise all paths are returned.
func (f revertedFile) paths() []string {
	joined, _ := f.Origin.EditedFile()
	var all, named []string
	for part := range strings.SplitSeq(strings.TrimPrefix(joined, "/"), " and /") {
		path := "/" + part
		all = append(all, path)
		if filepath.Base(path) == f.table {
			named = append(named, path)
		}
	}
	if len(named) == 1 {
		return named
	}
	return all
}

func (f revertedFile) describe() string {
	text := fmt.Sprintf("the restore of %s reverts edits of %s on %s", f.table, strings.Join(f.paths(), " or "), f.Origin.Node)
	if f.KeyCount > 0 {
		text += " (" + f.listKeys() + ")"
	}
	return text + ", and the agent does not merge them a second time"
}

// listKeys quotes the keys, because a warning travels in an HTTP header, which cannot have control characters.
func (f revertedFile) listKeys() string {
	var quoted []string
	for _, key := range f.Keys {
		quoted = append(quoted, strconv.Quote(key))
	}
	list := strings.Join(quoted, ", ")
	if unlisted := f.KeyCount - len(f.Keys); unlisted > 0 {
		list += fmt.Sprintf(" and %d more", unlisted)
	}
	return list
}

// advice says how to bring the edits in again. index is that of the restore, or 0 in a dry run.
func (f revertedFile) advice(index uint64) string {
	if f.isDropped {
		return fmt.Sprintf("to get the table back with them, run: postraft table restore %s --at-version %d", f.table, f.version)
	}
	arguments := f.fileArguments()
	if f.hasRules {
		return fmt.Sprintf("to bring them in again, run on %s: postraft table diff %s; copy each change of others that it shows into the file; "+
			"then run: postraft table import %s", f.Origin.Node, arguments, arguments)
	}
	number := "NUMBER"
	if index != 0 {
		number = strconv.FormatUint(index, 10)
	}
	return fmt.Sprintf("to bring them in again, run for each key: postraft undo %s KEY --index %s; "+
		"or compare on %s: postraft table diff %s; and if it marks no other key with +, add and change them all with: "+
		"postraft table import %s --merge", f.table, number, f.Origin.Node, arguments, arguments)
}

// fileArguments returns the arguments that "table diff" and "table import" need for the file.
func (f revertedFile) fileArguments() string {
	file := "FILE"
	if paths := f.paths(); len(paths) == 1 {
		file = tablefile.ShellQuote(paths[0])
	}
	arguments := f.table + " " + file
	if f.hasAliases {
		arguments += " --type " + dict.TypeAliases
	}
	return arguments
}
