package tables_test

// This file has the random commands that change whole tables in the model test of the undo.
//
// Each command takes the name of a table, builds an operation, and passes it to modelSite.run with a changeKind. The kind tells the model
// which values count as written. For example, an import writes only what it changes (importsTable), whereas a drop writes both the
// permanent and the temporary value of each key (dropsTable). s.model is nil until the restore under test has happened.

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/tables"
)

// pickTableCommand returns a random command. A command that is listed twice is twice as likely.
func (s *modelSite) pickTableCommand() func(name string) {
	return pick(s,
		s.importFile, s.importFile, s.editExport, s.editExport, s.apply, s.sync, s.restoreTable, s.restoreSnapshot,
		s.undoLatest, s.undoLatest, s.create, s.drop, s.rename, s.set, s.passTime,
	)
}

// randomText returns a file with at least one of the possible keys of a table, in random order.
func (s *modelSite) randomText(name string) string {
	keys := modelKeysByType[modelTypes[name]]
	shuffled := s.random.Perm(len(keys))
	lineCount := 1 + s.random.IntN(len(keys))
	var text strings.Builder
	for _, position := range shuffled[:lineCount] {
		fmt.Fprintf(&text, "%s %s\n", keys[position], pick(s, modelValues...))
	}
	return text.String()
}

func (s *modelSite) importText(name, text string, options tables.ImportOptions) tables.Result {
	options.Type = modelTypes[name]
	op := importOp(s.t, "", text, options)
	op.Table = name
	return s.run(importsTable, fmt.Sprintf("import %s %q, merge %t, way %d", name, text, options.Merge, options.Way), op)
}

// importFile imports a random file. In a hash table, the file is sometimes merged with the existing entries.
func (s *modelSite) importFile(name string) {
	text := s.randomText(name)
	merges := modelTypes[name] == dict.TypeHash && s.random.IntN(2) == 0
	s.importText(name, text, tables.ImportOptions{Merge: merges})
}

// editExport exports a cidr table, adds a comment and imports it again. The rules that were put singly become lines of the text.
func (s *modelSite) editExport(name string) {
	if table := s.table(name); table != nil && table.Type == dict.TypeCIDR {
		s.importText(name, string(pattern.Text(table.Permanent().After(nil)))+"# reviewed\n", tables.ImportOptions{})
	}
}

// sync imports a random file as a database source or a watched file would. Only the undo of a snapshot restore treats a sync specially.
func (s *modelSite) sync(name string) {
	result := s.importText(name, s.randomText(name), tables.ImportOptions{Way: pick(s, fsm.WayServer, fsm.WayWatchFile)})
	if result.Index != 0 && s.isSnapshotRestore {
		s.model[name].isSynced = true
	}
}

// apply runs "postraft apply" with a random file for one table.
func (s *modelSite) apply(name string) {
	text := s.randomText(name)
	file, err := tablefile.Load(strings.NewReader(text), "", modelTypes[name], dict.SourceOptions{}, tablefile.Options{})
	if err != nil {
		s.t.Fatal(err)
	}
	op := &tables.ApplyDirectory{Force: true}
	if err := op.Add(s.t.Context(), s.Node, tables.DirectoryFile{Table: name, Type: modelTypes[name], Content: file.Content}); err != nil {
		s.t.Fatal(err)
	}
	s.run(importsTable, fmt.Sprintf("apply %s %q", name, text), op)
}

// restoreTable returns a table to the time of the backup, or to just before or just after the restore under test.
func (s *modelSite) restoreTable(name string) {
	beforeRestore := max(s.restoreIndex, 1) - 1
	index := pick(s, s.backupIndex, beforeRestore, s.restoreIndex)
	s.run(cancelsWrites, fmt.Sprintf("table restore %s --at-version %d", name, index), &tables.RestoreTable{Table: name, Index: index})
}

// restoreSnapshot loads the backup a second time, into all tables or into one. It does nothing before the restore under test.
func (s *modelSite) restoreSnapshot(name string) {
	if s.model != nil {
		op := &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup), Tables: pick(s, nil, []string{name})}
		s.run(cancelsWrites, fmt.Sprint("snapshot restore ", op.Tables), op)
	}
}

// undoLatest reverts the latest command since the restore, whichever table it has changed.
func (s *modelSite) undoLatest(string) {
	op := &tables.UndoChange{Index: s.latestChangeIndex, Guard: allowAll(), KeepModified: true}
	s.run(cancelsWrite, fmt.Sprint("undo --index ", op.Index), op)
}

func (s *modelSite) create(name string) {
	s.run(writesChanged, "create "+name, &tables.AlterTable{Command: &fsm.Create{Table: name, Type: fsm.TableType(modelTypes[name])}})
}

func (s *modelSite) drop(name string) {
	s.run(dropsTable, "drop "+name, &tables.AlterTable{Command: &fsm.Drop{Table: name}})
}

// set changes a setting of a table, and no entry.
func (s *modelSite) set(name string) {
	change := dict.SettingsChange{MaxRemoval: new(1 + s.random.IntN(99))}
	s.run(writesChanged, "set --max-removal "+name, &tables.AlterTable{Command: &fsm.Set{Table: name, Change: change}})
}

// rename renames aliases to virtual, or clients to networks, or the reverse. It does nothing after the restore of a single table.
func (s *modelSite) rename(name string) {
	newName, canBeRenamed := modelRenames[name]
	followsTableRestore := s.model != nil && !s.isSnapshotRestore
	if !canBeRenamed || followsTableRestore {
		return
	}
	// A rename writes no value, so it bypasses s.run.
	op := &tables.AlterTable{Command: &fsm.Rename{Table: name, To: newName}}
	result, err := s.Execute(s.t.Context(), op, tables.ExecuteOptions{})
	if err != nil {
		return
	}
	s.commands = append(s.commands, fmt.Sprintf("%4d rename %s %s", result.Index, name, newName))
	if s.model != nil {
		s.recordRename(name, newName)
	}
}

// recordRename moves the model of a table to its new name.
func (s *modelSite) recordRename(oldName, newName string) {
	if s.isNameTaken[newName] {
		s.hasReusedName[modelTypes[oldName]] = true
	}
	s.model[oldName].isRenamed = true
	s.model[oldName], s.model[newName] = s.model[newName], s.model[oldName]
	s.isNameTaken[oldName] = false
	s.isNameTaken[newName] = true
}

// passTime lets the temporary values expire that last only seconds. It advances the simulated clock, and takes no real time.
func (s *modelSite) passTime(string) {
	time.Sleep(time.Until(s.expiry(0)) + time.Second)
	s.commands = append(s.commands, "     time passes")
}
