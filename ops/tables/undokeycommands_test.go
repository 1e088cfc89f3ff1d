package tables_test

// This file has the random commands that change single keys in the model test of the undo.
//
// Each command takes the name of a table and a key, builds an operation, and passes it to modelSite.run with a changeKind. The kind tells
// the model which values count as written. For example, a ban writes only what it changes (writesChanged), whereas a delete writes both
// the permanent and the temporary value (writesBoth).

import (
	"fmt"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// pickKeyCommand returns a random command. A command that is listed twice is twice as likely.
func (s *modelSite) pickKeyCommand() func(name, key string) {
	return pick(s,
		s.put, s.put, s.delete, s.delete, s.putTemporary, s.putTemporary, s.ban, s.ban, s.unban, s.unban,
		s.putWithDetails, s.endTemporary, s.proxywrite, s.batch, s.editMembers, s.replace, s.undoKey, s.undoKey,
	)
}

// write puts a value, or deletes the key if the value is empty. command is the label in the log of a failed test.
func (s *modelSite) write(kind changeKind, command, name, key, value string, details tables.Details) {
	op := writeOp(key, value, details)
	op.Table = name
	s.run(kind, strings.Join([]string{command, name, key, value}, " "), op)
}

// plainWriteKind returns the kind of a plain put or delete in a table.
func plainWriteKind(name string) changeKind {
	if modelTypes[name] == dict.TypeCIDR {
		return writesBothIfUnambiguous // A write to a cidr table is conditional, so its record can look like "delete --temporary".
	}
	return writesBoth
}

func (s *modelSite) put(name, key string) {
	s.write(plainWriteKind(name), "put", name, key, pick(s, modelValues...), tables.Details{})
}

func (s *modelSite) delete(name, key string) {
	s.write(plainWriteKind(name), "delete", name, key, "", tables.Details{})
}

// expiry returns a time slightly more than hours from now. The extra seconds grow with each command, so that expiries are distinct.
func (s *modelSite) expiry(hours int) time.Time {
	return time.Now().Add(time.Duration(hours)*time.Hour + time.Duration(2+len(s.commands))*time.Second).Truncate(time.Second)
}

func (s *modelSite) putTemporary(name, key string) {
	hours := pick(s, 0, 5, 50)
	s.write(writesChanged, fmt.Sprintf("put --expires %dh", hours), name, key, pick(s, modelValues...), tables.Details{Expires: s.expiry(hours)})
}

// putWithDetails puts a value with a note, or underneath a temporary value, or with an expiry that ends the key altogether.
func (s *modelSite) putWithDetails(name, key string) {
	value := pick(s, modelValues...)
	switch s.random.IntN(3) {
	case 0:
		s.write(writesBothIfUnambiguous, "put --note", name, key, value, tables.Details{Note: new(pick(s, "ticket 1", "ticket 2"))})
	case 1:
		s.write(writesBothIfUnambiguous, "put underneath", name, key, value, tables.Details{KeepTemporary: true})
	default:
		s.write(writesChanged, "put with an end", name, key, value, tables.Details{Expires: s.expiry(5), DropPermanent: true})
	}
}

func (s *modelSite) endTemporary(name, key string) {
	s.write(writesBothIfUnambiguous, "delete --temporary", name, key, "", tables.Details{OnlyTemporary: true})
}

func (s *modelSite) ban(name, key string) {
	jail := pick(s, modelJails...)
	hours := map[string]int{"sasl": 10, "recidive": 100}[jail]
	op := &tables.Ban{Table: name, Key: []byte(key), Value: []byte("REJECT"), Expires: s.expiry(hours), Jail: tables.Jail{Name: jail, Host: "mx1"}}
	s.run(writesChanged, fmt.Sprintf("ban %s %s by %s", name, key, jail), op)
}

// unban lifts the ban of one jail on the key, or sometimes on all keys.
func (s *modelSite) unban(name, key string) {
	op := &tables.Unban{Table: name, Key: []byte(key), Jail: tables.Jail{Name: pick(s, modelJails...), Host: "mx1"}}
	if s.random.IntN(3) == 0 {
		op.Key = nil
	}
	s.run(writesChanged, fmt.Sprintf("unban %s %q by %s", name, op.Key, op.Jail.Name), op)
}

// proxywrite writes as postmap(1) does. Unlike a put, it leaves a record even if it repeats the value.
func (s *modelSite) proxywrite(name, key string) {
	before := s.readTables()
	op := fsm.Op{Kind: pick(s, fsm.OpUpdate, fsm.OpDelete), Way: fsm.WayProxywrite, Table: name, Key: []byte(key)}
	if op.Kind == fsm.OpUpdate {
		op.Value = []byte(pick(s, modelValues...))
	}
	result, err := s.Apply(s.t.Context(), &fsm.Command{Body: &fsm.Write{Ops: []fsm.Op{op}}})
	if err != nil || result.Ops[0] != fsm.OpDone {
		return
	}
	s.commands = append(s.commands, fmt.Sprintf("%4d proxywrite %s %s %s", result.Index, name, key, op.Value))
	s.recordInModel(writesBoth, before)
	if s.model != nil && sameTable(before[name], s.readTables()[name], time.Now()) {
		s.model[name].recordRepeatedWrite(key, before[name][key])
	}
}

// batch puts the key and deletes a random key, atomically.
func (s *modelSite) batch(name, key string) {
	value := pick(s, modelValues...)
	deleted := pick(s, modelKeysByType[modelTypes[name]]...)
	edits := []tables.Edit{{Table: name, Key: []byte(key), Value: []byte(value)}, {Table: name, Key: []byte(deleted)}}
	s.run(writesBothIfUnambiguous, fmt.Sprintf("batch %s: put %s %s, delete %s", name, key, value, deleted), &tables.EditEntries{Edits: edits})
}

// editMembers adds a recipient to an alias.
func (s *modelSite) editMembers(name, key string) {
	isBanned := s.Item(name, []byte(key)).IsTemporary() && !s.readTables()[name][key].has(manualValue)
	if isBanned {
		return // A ban has no members.
	}
	op := &tables.EditMembers{Table: name, Key: []byte(key), Add: []string{"eve@example.com"}}
	s.run(writesBothIfUnambiguous, fmt.Sprintf("add eve to %s %s", name, key), op)
}

// replace replaces a recipient in all aliases of the table.
func (s *modelSite) replace(name, _ string) {
	request := tables.Replacement{Old: "ann@example.com", New: "bob@example.com", Tables: []string{name}}
	s.run(writesBothIfUnambiguous, "replace ann by bob in "+name, &tables.ReplaceRecipient{Request: request, SkipReason: func(string) string { return "" }})
}

// undoKey reverts the latest change of a key, but only if the change is newer than the restore.
func (s *modelSite) undoKey(name, key string) {
	op := &tables.UndoEntry{Table: name, Key: []byte(key)}
	preview, err := s.Execute(s.t.Context(), op, tables.ExecuteOptions{DryRun: true})
	if err == nil && preview.Reverted.Index > s.restoreIndex {
		s.run(cancelsWrite, fmt.Sprintf("undo %s %s", name, key), op)
	}
}
