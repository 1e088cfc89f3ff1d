package tables_test

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/csvtable"
	"postraft/fsm"
	"postraft/ops/tables"
)

const (
	modelKeys = 12

	// modelExpiry is the lifetime of temporary values. Only scenario.wait lets so much simulated time pass.
	modelExpiry = 20 * time.Second
)

// A modelEntry is what the manual promises for one key, written without dict.Item.
type modelEntry struct {
	value, note                   string
	temporaryValue, temporaryNote string
}

func entryOf(item dict.Item) modelEntry {
	return modelEntry{
		value:          string(item.Permanent.Value),
		note:           item.Permanent.Note,
		temporaryValue: string(item.Temporary.Value),
		temporaryNote:  item.Temporary.Note,
	}
}

type model map[string]modelEntry

func (m model) set(key string, entry modelEntry) {
	m[key] = entry
	if entry == (modelEntry{}) {
		delete(m, key)
	}
}

// afterExpiry returns the model without its temporary values.
func (m model) afterExpiry() model {
	expired := model{}
	for key, entry := range m {
		expired.set(key, modelEntry{value: entry.value, note: entry.note})
	}
	return expired
}

// modelOf returns all entries of a hash table.
func modelOf(table *fsm.Table) model {
	m := model{}
	for key := range table.All() {
		m[string(key)] = entryOf(table.Item(key))
	}
	return m
}

// A scenario makes random changes to the table t and to its model, while another node keeps banning other keys.
type scenario struct {
	*testing.T
	node   tables.Node
	other  tables.Node
	typ    string
	random *rand.Rand
	want   model
	past   map[uint64]model // by raft index: what a restore gives
	bans   int
}

// A recipe returns a new operation each time, because one can be executed only once.
type recipe func() tables.Operation

func (s *scenario) key(i int) string {
	if s.typ == dict.TypeCIDR {
		return fmt.Sprint("192.0.2.", i)
	}
	return fmt.Sprint("k", i)
}

func (s *scenario) value() string {
	return fmt.Sprintf("v%d@x", s.random.IntN(4))
}

func (s *scenario) write() recipe {
	key := s.key(s.random.IntN(modelKeys))
	value := s.value()
	entry := s.want[key]
	var details tables.Details
	note := &entry.note
	switch s.random.IntN(6) {
	case 0:
		entry, value = modelEntry{}, ""
	case 1:
		entry, value = modelEntry{value: entry.value, note: entry.note}, ""
		details.OnlyTemporary = true
	case 2, 3:
		if entry.temporaryValue == "" {
			entry.temporaryNote = entry.note
		}
		entry.temporaryValue = value
		details.Expires = time.Now().Add(modelExpiry)
		note = &entry.temporaryNote
	default:
		if entry.value == "" {
			entry.note = entry.temporaryNote
		}
		entry = modelEntry{value: value, note: entry.note}
	}
	if value != "" && s.random.IntN(2) == 0 {
		*note = []string{"", "one", "two"}[s.random.IntN(3)]
		details.Note = new(*note)
	}
	s.want.set(key, entry)

	asBatch := s.typ == dict.TypeHash && s.random.IntN(3) == 0
	return func() tables.Operation {
		op := writeOp(key, value, details)
		if asBatch {
			return &tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: op.Key, Value: op.Value, Details: details}}}
		}
		return op
	}
}

func (s *scenario) importText() recipe {
	if s.typ == dict.TypeHash {
		return s.importCSV()
	}
	text := "# rules\n"
	for _, i := range s.random.Perm(modelKeys) {
		entry := s.want[s.key(i)]
		if s.random.IntN(3) > 0 {
			entry.value = s.value()
			text += s.key(i) + " " + entry.value + "\n"
		} else {
			entry.value, entry.note = "", ""
		}
		s.want.set(s.key(i), entry)
	}
	return func() tables.Operation { return importOp(s, "", text, tables.ImportOptions{Type: s.typ}) }
}

func (s *scenario) importCSV() recipe {
	merge := s.random.IntN(2) == 0
	annotated := s.random.IntN(2) == 0
	expires := time.Now().Add(modelExpiry).UTC().Format(time.RFC3339)
	text := "key,value,note,expires\n"
	for i := range modelKeys {
		key := s.key(i)
		entry := s.want[key]
		switch {
		case s.random.IntN(3) > 0:
			entry.value = s.value()
			note := ""
			if annotated && s.random.IntN(3) == 0 {
				note = "imported"
				entry.note = note
			}
			text += fmt.Sprintf("%s,%s,%s,\n", key, entry.value, note)
		case !merge:
			entry.value, entry.note = "", ""
		}
		if annotated && s.random.IntN(6) == 0 {
			entry.temporaryValue, entry.temporaryNote = s.value(), "fair"
			text += fmt.Sprintf("%s,%s,fair,%s\n", key, entry.temporaryValue, expires)
		}
		s.want.set(key, entry)
	}
	return func() tables.Operation { return importOp(s, "t.csv", text, tables.ImportOptions{Merge: merge}) }
}

func (s *scenario) replace() recipe {
	if s.typ != dict.TypeHash {
		return s.write()
	}
	for key, entry := range s.want {
		entry.value = strings.Replace(entry.value, "v0@x", "v1@x", 1)
		entry.temporaryValue = strings.Replace(entry.temporaryValue, "v0@x", "v1@x", 1)
		s.want[key] = entry
	}
	return func() tables.Operation {
		return &tables.ReplaceRecipient{Request: tables.Replacement{Old: "v0@x", New: "v1@x"}, SkipReason: skipNone}
	}
}

func (s *scenario) restore() recipe {
	indexes := slices.Sorted(maps.Keys(s.past))
	index := indexes[s.random.IntN(len(indexes))]
	s.want = maps.Clone(s.past[index])
	return func() tables.Operation { return &tables.RestoreTable{Table: "t", Index: index} }
}

// wait lets all temporary values expire.
func (s *scenario) wait() {
	time.Sleep(modelExpiry + 3*time.Second)
	s.want = s.want.afterExpiry()
	for index, earlier := range s.past {
		s.past[index] = earlier.afterExpiry()
	}
	s.check("the expiry")
}

// ban writes a temporary value for a key that the model does not have.
func (s *scenario) ban() {
	s.bans++
	key := fmt.Sprintf("10.0.%d.%d", s.bans/256, s.bans%256)
	execute(s, s.other, writeOp(key, "ban", tables.Details{Expires: time.Now().Add(modelExpiry)}))
}

// check compares the table with the model, by its items and by lookups.
func (s *scenario) check(what string) {
	s.Helper()
	for i := range modelKeys {
		key := []byte(s.key(i))
		want := s.want[string(key)]
		if got := entryOf(s.node.Item("t", key)); got != want {
			s.Fatalf("after %s, key %s is %+v, want %+v", what, key, got, want)
		}
		answer := want.temporaryValue
		if answer == "" {
			answer = want.value
		}
		if match, err := currentTable(s.node).Match(key, 0); err != nil || string(match.Value) != answer {
			s.Fatalf("after %s, a lookup of %s gives %q, %v; want %q", what, key, match.Value, err, answer)
		}
	}
	s.past[s.node.FSM().State().Index] = maps.Clone(s.want)
}

// describePreview returns the changes of a preview as texts, without those of bans.
func describePreview(preview iter.Seq2[string, fsm.Change]) []string {
	var texts []string
	for _, change := range preview {
		if string(change.Old) != "ban" && string(change.New) != "ban" {
			texts = append(texts, fmt.Sprintf("%s: %+v -> %+v", change.Key, entryOf(change.OldItem()), entryOf(change.NewItem())))
		}
	}
	return texts
}

// carryOut executes an operation after a dry run. A ban is committed between each plan and its commit, so an operation that depends on
// the whole table never succeeds.
func (s *scenario) carryOut(newOp recipe) tables.Result {
	s.Helper()
	what := fmt.Sprintf("%T %+v", newOp(), newOp())
	var previews [][]string
	opts := tables.ExecuteOptions{DryRun: true, Check: func(plan *tables.Plan) error {
		previews = append(previews, describePreview(plan.Preview()))
		s.ban()
		return nil
	}}
	predicted, err := s.node.Execute(s.Context(), newOp(), opts)
	if err != nil {
		s.Fatalf("the dry run of %s: %v", what, err)
	}
	opts.DryRun = false
	result, err := s.node.Execute(s.Context(), newOp(), opts)
	if err != nil {
		s.Fatalf("%s: %v", what, err)
	}
	s.check(what)

	committed := previews[len(previews)-1]
	if !slices.Equal(previews[0], committed) {
		s.Fatalf("%s:\npredicted %q\ncommitted %q", what, previews[0], committed)
	}
	// A restore also ends the bans that have arrived since its dry run.
	if _, isRestore := newOp().(*tables.RestoreTable); isRestore {
		return result
	}
	if predicted.Changed != result.Changed || result.Changed != (result.Index != 0) || result.Changed != (len(committed) > 0) {
		s.Fatalf("%s: predicted %+v, got %+v with the changes %q", what, predicted, result, committed)
	}
	if s.node.Item("t", fmt.Appendf(nil, "10.0.%d.%d", s.bans/256, s.bans%256)).Temporary.Value == nil && result.Changed {
		s.Fatalf("%s has lost a concurrent ban", what)
	}
	return result
}

func (s *scenario) step() {
	if s.random.IntN(25) == 0 {
		s.wait()
	}
	before := maps.Clone(s.want)
	choices := []func() recipe{s.write, s.write, s.write, s.write, s.importText, s.importText, s.replace, s.restore}
	result := s.carryOut(choices[s.random.IntN(len(choices))]())

	if !maps.Equal(before, s.want) && s.random.IntN(4) == 0 {
		s.want = before
		s.carryOut(func() tables.Operation { return &tables.UndoChange{Index: result.Index, Guard: allowAll()} })
	}
}

// TestOperations_LikeModel ensures that every operation treats values, notes and expiries as the manual says, that its dry run
// predicts it, and that no writer of other keys starves it.
func TestOperations_LikeModel(t *testing.T) {
	testOperations(t, 60)
}

// TestOperations_LikeModelAtLength is TestOperations_LikeModel with more steps.
func TestOperations_LikeModelAtLength(t *testing.T) {
	testkit.Long(t)
	testOperations(t, testkit.Size(250, 5000))
}

func testOperations(t *testing.T, steps int) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run(typ, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				c := newCluster(t, 2)
				s := &scenario{
					T:      t,
					node:   on(c.Nodes[0]),
					other:  on(c.Nodes[1]),
					typ:    typ,
					random: rand.New(rand.NewPCG(59, 1)),
					want:   model{},
					past:   map[uint64]model{},
				}
				execute(t, s.node, s.importText()())
				s.check("the first import")
				for range steps {
					s.step()
				}
				s.checkCopies()
			})
		})
	}
}

// checkCopies ensures that raft's snapshots, snapshot files and CSV preserve the table, and the first its history too.
func (s *scenario) checkCopies() {
	execute(s, s.node, writeOp(s.key(0), "last@x", tables.Details{Note: new("kept"), Expires: time.Now().Add(time.Hour)}))
	s.want[s.key(0)] = entryOf(s.node.Item("t", []byte(s.key(0))))

	machine := s.node.FSM()
	restored := restoredCopy(s.T, machine)
	for index := range s.past {
		want, wasKnown := machine.History().At(machine.State(), "t", index)
		got, known := restored.History().At(restored.State(), "t", index)
		if known != wasKnown || known && len(slices.Collect(fsm.DiffItems(want, got))) > 0 {
			s.Fatalf("after a raft snapshot, the history has another table at index %d (known: %t)", index, known)
		}
	}

	var file bytes.Buffer
	if err := s.node.SaveSnapshot(s.Context(), &file); err != nil {
		s.Fatal(err)
	}
	copies := map[string]tables.Operation{"a snapshot file": &tables.LoadSnapshot{Snapshot: &file}}
	if table := currentTable(s.node); s.typ == dict.TypeHash {
		var csv bytes.Buffer
		if err := csvtable.Write(&csv, csvtable.ItemRows(table.WithItems(table.All())), 0); err != nil {
			s.Fatal(err)
		}
		copies["CSV"] = importOp(s, "t.csv", csv.String(), tables.ImportOptions{})
	}
	for what, op := range copies {
		execute(s, s.node, &tables.AlterTable{Command: &fsm.Drop{Table: "t"}})
		execute(s, s.node, op)
		s.check(what)
	}
}
