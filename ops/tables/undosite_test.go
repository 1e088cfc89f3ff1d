package tables_test

// This file has the node on which the model test of the undo runs its random commands.
//
// A scenario has two phases. Before the restore, commands only change the tables. The restore starts the model, which from then on
// records what each command writes. Every random choice comes from one seeded generator, so a seed always yields the same commands.

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// modelTypes has the type of each table. A hash or cidr table starts with one of its two names, and is renamed to the other.
var modelTypes = map[string]string{
	"aliases": dict.TypeHash, "virtual": dict.TypeHash,
	"clients": dict.TypeCIDR, "networks": dict.TypeCIDR,
	"bodies": dict.TypeRegexp, "headers": dict.TypePCRE,
}

// modelRenames maps the name of a table to the name that a rename gives it.
var modelRenames = map[string]string{"aliases": "virtual", "virtual": "aliases", "clients": "networks", "networks": "clients"}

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

func isRegexpOrPCRE(name string) bool {
	return modelTypes[name] == dict.TypeRegexp || modelTypes[name] == dict.TypePCRE
}

// A modelSite is a cluster of one node, together with the model of its tables. Its clock is simulated.
type modelSite struct {
	tables.Node
	t        *testing.T
	random   *rand.Rand
	commands []string // the commands so far, which a failed test prints

	backup      []byte // a snapshot file
	backupIndex uint64 // the log index at which the backup was saved

	// The remaining fields are zero until the restore.
	model             map[string]*modelTable // by the name of the table
	restoreIndex      uint64
	latestChangeIndex uint64 // the log index of the latest command since the restore
	isSnapshotRestore bool   // The restore has loaded the backup, instead of reverting one table.

	// isNameTaken is the set of table names in use at any time from just before the restore until now. A rename removes the old name from
	// the set, but a drop does not.
	isNameTaken map[string]bool

	// hasReusedName has the table types in which a table was renamed to a taken name: "hash" after "drop virtual, rename aliases virtual".
	hasReusedName map[string]bool
}

func newModelSite(t *testing.T, seed uint64) *modelSite {
	return &modelSite{Node: on(newCluster(t, 1).Leader()), t: t, random: rand.New(rand.NewPCG(seed, 0))}
}

// pick returns one of the choices at random.
func pick[T any](s *modelSite, choices ...T) T {
	return choices[s.random.IntN(len(choices))]
}

// table returns a table, or nil if it does not exist.
func (s *modelSite) table(name string) *fsm.Table {
	table, _ := s.FSM().State().Table(name)
	return table
}

// run executes an operation, and records its effect in the model. A random operation may be refused; run then returns the zero Result.
func (s *modelSite) run(kind changeKind, command string, op tables.Operation) tables.Result {
	before := s.readTables()
	result, err := s.Execute(s.t.Context(), op, tables.ExecuteOptions{})
	if err != nil || result.Index == 0 {
		return tables.Result{}
	}
	s.commands = append(s.commands, fmt.Sprintf("%4d %s", result.Index, command))
	s.recordInModel(kind, before)
	if s.model != nil {
		s.latestChangeIndex = result.Index
	}
	return result
}

// recordInModel records the difference between before and the current tables. Before the restore, there is no model, and nothing happens.
func (s *modelSite) recordInModel(kind changeKind, before siteState) {
	after := s.readTables()
	for name, table := range s.model {
		table.recordCommand(kind, before[name], after[name], time.Now())
		s.isNameTaken[name] = s.isNameTaken[name] || after[name] != nil
	}
}

// createTables creates one table of each type, with random content.
func (s *modelSite) createTables() {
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

// restoreBackup returns all tables, or sometimes only one, to the time of the backup. It starts the model, and returns the log index.
func (s *modelSite) restoreBackup() uint64 {
	before := s.readTables()
	name := pick(s, "aliases", "clients")
	restoresOneTable := before[name] != nil && s.random.IntN(4) == 0
	if restoresOneTable {
		s.restoreIndex = s.run(writesChanged, "RESTORE "+name, &tables.RestoreTable{Table: name, Index: s.backupIndex}).Index
	}
	if s.restoreIndex == 0 { // The restore of one table was not chosen, or has changed nothing.
		s.isSnapshotRestore = true
		s.restoreIndex = s.run(writesChanged, "RESTORE", &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup)}).Index
	}
	s.startModel(before, s.readTables())
	return s.restoreIndex
}

// startModel creates the model from the tables before and after the restore.
func (s *modelSite) startModel(before, after siteState) {
	s.model = map[string]*modelTable{}
	s.isNameTaken = map[string]bool{}
	s.hasReusedName = map[string]bool{}
	for name := range modelTypes {
		s.model[name] = &modelTable{before: before[name], after: after[name], writes: map[string][]modelWrite{}}
		s.isNameTaken[name] = before[name] != nil || after[name] != nil
	}
}

// makeChanges runs count random commands. Of ten commands, about seven change one key of the hash or the cidr table, two change one of
// the two tables as a whole, and one changes any table, which may not exist.
func (s *modelSite) makeChanges(count int) {
	allNames := slices.Sorted(maps.Keys(modelTypes))
	for range count {
		name := pick(s, "aliases", "clients")
		if s.table(name) == nil {
			name = modelRenames[name]
		}
		switch chance := s.random.IntN(10); {
		case chance < 7:
			changeKey := s.pickKeyCommand()
			changeKey(name, pick(s, modelKeysByType[modelTypes[name]]...))
		case chance < 9:
			changeTable := s.pickTableCommand()
			changeTable(name)
		default:
			changeTable := s.pickTableCommand()
			changeTable(pick(s, allNames...))
		}
	}
}
