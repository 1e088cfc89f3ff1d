package tables_test

// This file makes the random changes for the model in undomodel_test.go, and reads the tables for it.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/tables"
)

// modelTypes has the type of each table. A hash or cidr table starts with one of its two names, and is renamed to the other.
var modelTypes = map[string]string{
	"aliases": dict.TypeHash, "virtual": dict.TypeHash,
	"clients": dict.TypeCIDR, "networks": dict.TypeCIDR,
	"bodies": dict.TypeRegexp, "headers": dict.TypePCRE,
}

var modelOtherName = map[string]string{"aliases": "virtual", "virtual": "aliases", "clients": "networks", "networks": "clients"}

// There are few keys and values, so that changes often meet, and often repeat an earlier value.
var (
	modelKeysByType = map[string][]string{
		dict.TypeHash:   {"help", "info", "jobs", "sales"},
		dict.TypeCIDR:   {"192.0.2.0/24", "198.51.100.7", "2001:db8::/32", "203.0.113.9"},
		dict.TypeRegexp: {"/a/", "/b/"},
		dict.TypePCRE:   {"/a/", "/b/"},
	}
	modelValues = []string{"ann@example.com", "bob@example.com", "ann@example.com, eve@example.com"}
	modelJails  = []string{"sasl", "recidive"}
)

const (
	rulesKey = "rules" // the one key of a regexp or pcre table in a seenTable
	noteMark = " # "   // precedes the note in the text of a permanent seenValue
)

func hasRules(name string) bool {
	return modelTypes[name] == dict.TypeRegexp || modelTypes[name] == dict.TypePCRE
}

// A modelSite is a node that gets random changes. Its clock is simulated.
type modelSite struct {
	tables.Node
	t        *testing.T
	random   *rand.Rand
	commands []string // for the report of a failure

	backup      []byte
	backupIndex uint64

	// These fields are set by the restore.
	model         map[string]*modelTable
	restoreIndex  uint64
	isSnapshot    bool            // the restore is that of all tables, and not of one table's earlier version
	wasUsed       map[string]bool // by name: a table has had it just before the restore or since, unless it has merely been renamed
	hasTakeover   map[string]bool // by type: a table was renamed to a name that was used
	undoableIndex uint64          // of the latest change since the restore
}

func newModelSite(t *testing.T, seed uint64) *modelSite {
	return &modelSite{Node: on(newCluster(t, 1).Leader()), t: t, random: rand.New(rand.NewPCG(seed, 0))}
}

func pick[T any](s *modelSite, choices ...T) T {
	return choices[s.random.IntN(len(choices))]
}

func (s *modelSite) table(name string) *fsm.Table {
	table, _ := s.FSM().State().Table(name)
	return table
}

// look returns all tables.
func (s *modelSite) look() seenTables {
	seen := seenTables{}
	for name, table := range s.FSM().State().Each() {
		seen[name] = seenTable{}
		if hasRules(name) {
			if table.Len() > 0 {
				seen[name][rulesKey] = seenKey{permanentValue: {text: string(pattern.Text(table.After(nil)))}}
			}
			continue
		}
		for _, key := range modelKeysByType[table.Type] {
			item := s.Item(name, []byte(key))
			s.checkLookup(name, key, item)
			if values := valuesOfItem(item).at(time.Now()); len(values) > 0 {
				seen[name][key] = values
			}
		}
	}
	return seen
}

// checkLookup ensures that Postfix gets the value that an item shows, and not that of a forgotten line of the text.
func (s *modelSite) checkLookup(name, key string, item dict.Item) {
	address, _, _ := strings.Cut(key, "/")
	explained, err := s.Explain(name, []byte(address), true)
	if err != nil || explained.Value != string(item.Current().Value) {
		s.t.Errorf("table %s: the lookup of %s gives %q, %v, but its item is %+v", name, address, explained.Value, err, item)
	}
}

var listedHold = regexp.MustCompile(`(?:fail2ban: |; )(?:jail (\S+) on mx1|others) until (\S+Z)(?: with "([^"]*)")?`)

// valuesOfItem splits an item into its values. The note of a ban lists them.
func valuesOfItem(item dict.Item) seenKey {
	values := seenKey{}
	if item.Permanent.Value != nil {
		values[permanentValue] = seenValue{text: string(item.Permanent.Value) + noteMark + item.Permanent.Note}
	}
	if !item.IsTemporary() {
		return values
	}
	ownNote, _, _ := strings.Cut(item.Temporary.Note, ` note "fail2ban`) // A remark may quote an earlier list.
	holds := listedHold.FindAllStringSubmatch(ownNote, -1)
	if len(holds) == 0 || holds[0][2] != item.Expires.UTC().Format(time.RFC3339) {
		values[personValue] = seenValue{text: string(item.Temporary.Value), until: item.Expires.Unix()}
		return values
	}
	for _, match := range holds {
		until, _ := time.Parse(time.RFC3339, match[2])
		values[cmp.Or(match[1], personValue)] = seenValue{text: cmp.Or(match[3], string(item.Temporary.Value)), until: until.Unix()}
	}
	return values
}

// run carries out an operation, and tells the model. A random operation may well be refused, and then changes nothing.
func (s *modelSite) run(kind changeKind, command string, op tables.Operation) tables.Result {
	before := s.look()
	result, err := s.Execute(s.t.Context(), op, tables.ExecuteOptions{})
	if err != nil || result.Index == 0 {
		return tables.Result{}
	}
	s.commands = append(s.commands, fmt.Sprintf("%4d %s", result.Index, command))
	s.tellModel(kind, before)
	if s.model != nil {
		s.undoableIndex = result.Index
	}
	return result
}

func (s *modelSite) tellModel(kind changeKind, before seenTables) {
	after := s.look()
	for name, table := range s.model {
		table.write(kind, before[name], after[name], time.Now())
		s.wasUsed[name] = s.wasUsed[name] || after[name] != nil
	}
}

func (s *modelSite) fill() {
	for _, name := range []string{"aliases", "clients", "bodies", "headers"} {
		s.importText(name, s.randomText(name), tables.ImportOptions{})
	}
}

func (s *modelSite) saveBackup() {
	var backup bytes.Buffer
	if err := s.SaveSnapshot(s.t.Context(), &backup); err != nil {
		s.t.Fatal(err)
	}
	s.backup = backup.Bytes()
	s.backupIndex = s.FSM().State().Index
	s.commands = append(s.commands, "     snapshot save")
}

// restoreBackup restores all tables, or sometimes one, starts the model, and returns the index of the restore.
func (s *modelSite) restoreBackup() uint64 {
	before := s.look()
	name := pick(s, "aliases", "clients")
	if before[name] != nil && s.random.IntN(4) == 0 {
		s.restoreIndex = s.run(writesChanged, "RESTORE "+name, &tables.RestoreTable{Table: name, Index: s.backupIndex}).Index
	}
	if s.restoreIndex == 0 {
		s.isSnapshot = true
		s.restoreIndex = s.run(writesChanged, "RESTORE", &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup)}).Index
	}
	after := s.look()
	s.model = map[string]*modelTable{}
	s.wasUsed = map[string]bool{}
	s.hasTakeover = map[string]bool{}
	for name := range modelTypes {
		s.model[name] = &modelTable{before: before[name], after: after[name], writes: map[string][]modelWrite{}}
		s.wasUsed[name] = before[name] != nil || after[name] != nil
	}
	return s.restoreIndex
}

// makeChanges makes random changes. Most concern the entries of a table that exists.
func (s *modelSite) makeChanges(count int) {
	entryChanges := []func(name, key string){
		s.put, s.put, s.delete, s.delete, s.putTemporary, s.putTemporary, s.ban, s.ban, s.unban, s.unban,
		s.putWithDetails, s.endTemporary, s.proxywrite, s.batch, s.editMembers, s.replace, s.undoKey, s.undoKey,
	}
	tableChanges := []func(name string){
		s.importFile, s.importFile, s.editExport, s.editExport, s.apply, s.sync, s.restoreTable, s.restoreSnapshot,
		s.undoLatest, s.undoLatest, s.create, s.drop, s.rename, s.set, s.passTime,
	}
	names := slices.Sorted(maps.Keys(modelTypes))
	for range count {
		name := pick(s, "aliases", "clients")
		if s.table(name) == nil {
			name = modelOtherName[name]
		}
		switch chance := s.random.IntN(10); {
		case chance < 7:
			pick(s, entryChanges...)(name, pick(s, modelKeysByType[modelTypes[name]]...))
		case chance < 9:
			pick(s, tableChanges...)(name)
		default:
			pick(s, tableChanges...)(pick(s, names...))
		}
	}
}

// write puts a value, or deletes the key if the value is empty.
func (s *modelSite) write(kind changeKind, command, name, key, value string, details tables.Details) {
	op := writeOp(key, value, details)
	op.Table = name
	s.run(kind, strings.Join([]string{command, name, key, value}, " "), op)
}

// plainWriteKind returns the kind of a plain put or delete in a table.
func plainWriteKind(name string) changeKind {
	if modelTypes[name] == dict.TypeCIDR {
		return writesLikePut // The write of a network has a condition, like the end of a temporary value.
	}
	return writesBoth
}

func (s *modelSite) put(name, key string) {
	s.write(plainWriteKind(name), "put", name, key, pick(s, modelValues...), tables.Details{})
}

func (s *modelSite) delete(name, key string) {
	s.write(plainWriteKind(name), "delete", name, key, "", tables.Details{})
}

// expiry returns a time in about so many hours, or in a few seconds for 0. No other temporary value ends at that time.
func (s *modelSite) expiry(hours int) time.Time {
	return time.Now().Add(time.Duration(hours)*time.Hour + time.Duration(2+len(s.commands))*time.Second).Truncate(time.Second)
}

func (s *modelSite) putTemporary(name, key string) {
	hours := pick(s, 0, 5, 50)
	s.write(writesChanged, fmt.Sprintf("put --expires %dh", hours), name, key, pick(s, modelValues...), tables.Details{Expires: s.expiry(hours)})
}

func (s *modelSite) putWithDetails(name, key string) {
	value := pick(s, modelValues...)
	switch s.random.IntN(3) {
	case 0:
		s.write(writesLikePut, "put --note", name, key, value, tables.Details{Note: new(pick(s, "ticket 1", "ticket 2"))})
	case 1:
		s.write(writesLikePut, "put underneath", name, key, value, tables.Details{KeepTemporary: true})
	default:
		s.write(writesChanged, "put with an end", name, key, value, tables.Details{Expires: s.expiry(5), DropPermanent: true})
	}
}

func (s *modelSite) endTemporary(name, key string) {
	s.write(writesLikePut, "delete --temporary", name, key, "", tables.Details{OnlyTemporary: true})
}

func (s *modelSite) ban(name, key string) {
	jail := pick(s, modelJails...)
	hours := map[string]int{"sasl": 10, "recidive": 100}[jail]
	op := &tables.Ban{Table: name, Key: []byte(key), Value: []byte("REJECT"), Expires: s.expiry(hours), Jail: tables.Jail{Name: jail, Host: "mx1"}}
	s.run(writesChanged, fmt.Sprintf("ban %s %s by %s", name, key, jail), op)
}

func (s *modelSite) unban(name, key string) {
	op := &tables.Unban{Table: name, Key: []byte(key), Jail: tables.Jail{Name: pick(s, modelJails...), Host: "mx1"}}
	if s.random.IntN(3) == 0 {
		op.Key = nil
	}
	s.run(writesChanged, fmt.Sprintf("unban %s %q by %s", name, op.Key, op.Jail.Name), op)
}

// proxywrite writes as postmap(1) does. Unlike a put, it leaves a record even if it repeats the value.
func (s *modelSite) proxywrite(name, key string) {
	before := s.look()
	op := fsm.Op{Kind: pick(s, fsm.OpUpdate, fsm.OpDelete), Way: fsm.WayProxywrite, Table: name, Key: []byte(key)}
	if op.Kind == fsm.OpUpdate {
		op.Value = []byte(pick(s, modelValues...))
	}
	result, err := s.Apply(s.t.Context(), &fsm.Command{Body: &fsm.Write{Ops: []fsm.Op{op}}})
	if err != nil || result.Ops[0] != fsm.OpDone {
		return
	}
	s.commands = append(s.commands, fmt.Sprintf("%4d proxywrite %s %s %s", result.Index, name, key, op.Value))
	s.tellModel(writesBoth, before)
	if table := s.model[name]; table != nil && sameTable(before[name], s.look()[name], time.Now()) {
		repeated := modelWrite{previous: before[name][key], values: []string{permanentValue, personValue}}
		table.writes[key] = append(table.writes[key], repeated)
	}
}

func (s *modelSite) batch(name, key string) {
	value := pick(s, modelValues...)
	deleted := pick(s, modelKeysByType[modelTypes[name]]...)
	edits := []tables.Edit{{Table: name, Key: []byte(key), Value: []byte(value)}, {Table: name, Key: []byte(deleted)}}
	s.run(writesLikePut, fmt.Sprintf("batch %s: put %s %s, delete %s", name, key, value, deleted), &tables.EditEntries{Edits: edits})
}

func (s *modelSite) editMembers(name, key string) {
	if s.Item(name, []byte(key)).IsTemporary() && !s.look()[name][key].has(personValue) {
		return // A ban has no members.
	}
	op := &tables.EditMembers{Table: name, Key: []byte(key), Add: []string{"eve@example.com"}}
	s.run(writesLikePut, fmt.Sprintf("add eve to %s %s", name, key), op)
}

func (s *modelSite) replace(name, _ string) {
	request := tables.Replacement{Old: "ann@example.com", New: "bob@example.com", Tables: []string{name}}
	s.run(writesChanged, "replace ann by bob in "+name, &tables.ReplaceRecipient{Request: request, SkipReason: func(string) string { return "" }})
}

// undoKey reverts the latest change of a key, unless that is the restore or precedes it.
func (s *modelSite) undoKey(name, key string) {
	op := &tables.UndoEntry{Table: name, Key: []byte(key)}
	preview, err := s.Execute(s.t.Context(), op, tables.ExecuteOptions{DryRun: true})
	if err == nil && preview.Reverted.Index > s.restoreIndex {
		s.run(cancelsWrite, fmt.Sprintf("undo %s %s", name, key), op)
	}
}

func (s *modelSite) undoLatest(string) {
	op := &tables.UndoChange{Index: s.undoableIndex, Guard: allowAll(), KeepModified: true}
	s.run(cancelsWrite, fmt.Sprint("undo --index ", op.Index), op)
}

// randomText returns a file with some of the keys of a table, in any order.
func (s *modelSite) randomText(name string) string {
	keys := modelKeysByType[modelTypes[name]]
	var text strings.Builder
	for _, position := range s.random.Perm(len(keys))[:1+s.random.IntN(len(keys))] {
		fmt.Fprintf(&text, "%s %s\n", keys[position], pick(s, modelValues...))
	}
	return text.String()
}

func (s *modelSite) importText(name, text string, options tables.ImportOptions) tables.Result {
	options.Type = modelTypes[name]
	op := importOp(s.t, "", text, options)
	op.Table = name
	return s.run(writesChanged, fmt.Sprintf("import %s %q, merge %t, way %d", name, text, options.Merge, options.Way), op)
}

func (s *modelSite) importFile(name string) {
	s.importText(name, s.randomText(name), tables.ImportOptions{Merge: modelTypes[name] == dict.TypeHash && s.random.IntN(2) == 0})
}

// editExport exports a cidr table, adds a comment and imports it again. That turns its items into lines of the text.
func (s *modelSite) editExport(name string) {
	if table := s.table(name); table != nil && table.Type == dict.TypeCIDR {
		s.importText(name, string(pattern.Text(table.Permanent().After(nil)))+"# reviewed\n", tables.ImportOptions{})
	}
}

func (s *modelSite) sync(name string) {
	result := s.importText(name, s.randomText(name), tables.ImportOptions{Way: pick(s, fsm.WayServer, fsm.WayWatchFile)})
	if result.Index != 0 && s.isSnapshot {
		s.model[name].isSynced = true
	}
}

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
	s.run(writesChanged, fmt.Sprintf("apply %s %q", name, text), op)
}

func (s *modelSite) restoreTable(name string) {
	index := pick(s, s.backupIndex, max(s.restoreIndex, 1)-1, s.restoreIndex)
	s.run(writesChanged, fmt.Sprintf("table restore %s --at-version %d", name, index), &tables.RestoreTable{Table: name, Index: index})
}

func (s *modelSite) restoreSnapshot(name string) {
	if s.model != nil {
		op := &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup), Tables: pick(s, nil, []string{name})}
		s.run(writesChanged, fmt.Sprint("snapshot restore ", op.Tables), op)
	}
}

func (s *modelSite) create(name string) {
	s.run(writesChanged, "create "+name, &tables.AlterTable{Command: &fsm.Create{Table: name, Type: fsm.TableType(modelTypes[name])}})
}

func (s *modelSite) drop(name string) {
	s.run(writesBoth, "drop "+name, &tables.AlterTable{Command: &fsm.Drop{Table: name}})
}

func (s *modelSite) set(name string) {
	change := dict.SettingsChange{MaxRemoval: new(1 + s.random.IntN(99))}
	s.run(writesChanged, "set --max-removal "+name, &tables.AlterTable{Command: &fsm.Set{Table: name, Change: change}})
}

// rename gives a table its other name. What the model knows of the table moves with it.
func (s *modelSite) rename(name string) {
	other := modelOtherName[name]
	if other == "" || s.model != nil && !s.isSnapshot {
		return
	}
	result, err := s.Execute(s.t.Context(), &tables.AlterTable{Command: &fsm.Rename{Table: name, To: other}}, tables.ExecuteOptions{})
	if err != nil {
		return
	}
	s.commands = append(s.commands, fmt.Sprintf("%4d rename %s %s", result.Index, name, other))
	if s.model == nil {
		return
	}
	if s.wasUsed[other] {
		s.hasTakeover[modelTypes[name]] = true
	}
	s.model[name].isRenamed = true
	s.model[name], s.model[other] = s.model[other], s.model[name]
	s.wasUsed[name] = false
	s.wasUsed[other] = true
}

// passTime lets the temporary values expire that last only seconds. It advances the simulated clock, and takes no real time.
func (s *modelSite) passTime(string) {
	time.Sleep(time.Until(s.expiry(0)) + time.Second)
	s.commands = append(s.commands, "     time passes")
}
