package fsm

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// A testUpdate is what a test stages and commits for one table.
type testUpdate struct {
	TableCommit
	name                         string
	typ                          string // hash if empty
	conditions, removed, entries map[string]string
}

// commitUpdates stages the updates, and commits them together.
func (m *machine) commitUpdates(updates ...testUpdate) Result {
	m.t.Helper()
	commit := &Commit{ID: ID{7, byte(m.index)}, Tables: map[string]TableCommit{}}
	var parts []StagePart
	for _, u := range updates {
		commit.Tables[u.name] = u.TableCommit
		parts = append(parts,
			StagePart{Table: u.name, Type: dict.TypeHash, Blocks: packedtest.Blocks(u.conditions)},
			StagePart{Table: u.name, Type: dict.TypeHash, Blocks: packedtest.Blocks(u.removed)},
			StagePart{Table: u.name, Type: cmp.Or(u.typ, dict.TypeHash), Blocks: packedtest.Blocks(u.entries)},
		)
	}
	m.chunk(commit.ID, 1, parts...)
	return m.do(Command{Body: commit})
}

// newCommitMachine returns a machine with the hash table "t", the cidr table "nets", and the empty hash table "witness".
func newCommitMachine(t *testing.T) *machine {
	m := newMachine(t)
	m.create("witness")
	m.create("t")
	m.put("t", "a", "1")
	m.put("t", "b", "2")
	m.loadRules(ID{1}, "nets", dict.TypeCIDR, map[string]string{"00000001": "10.0.0.0/8 OK"})
	return m
}

// TestCommit_Conditions ensures that a commit changes all its tables if each condition holds and each action suits its table, and
// otherwise none.
func TestCommit_Conditions(t *testing.T) {
	state := newCommitMachine(t).f.State()
	hash, _ := state.Table("t")
	nets, _ := state.Table("nets")
	ifText := func(name, signature string) testUpdate {
		return testUpdate{name: name, typ: dict.TypeCIDR, TableCommit: TableCommit{Action: ActionText, IfText: signature}}
	}
	ifKey := func(key string, condition Condition) testUpdate {
		return testUpdate{name: "t", conditions: map[string]string{key: string(condition)}}
	}
	act := func(name string, action Action) testUpdate {
		return testUpdate{name: name, TableCommit: TableCommit{Action: action}}
	}
	for name, test := range map[string]struct {
		update testUpdate
		want   error
	}{
		"same text":                  {update: ifText("nets", nets.TextSignature())},
		"other text":                 {update: ifText("nets", hash.TextSignature()), want: ErrConflict},
		"text of a dropped table":    {update: ifText("missing", nets.TextSignature()), want: ErrConflict},
		"same entries":               {update: testUpdate{name: "t", TableCommit: TableCommit{IfPermanent: hash.PermanentSignature()}}},
		"other entries":              {update: testUpdate{name: "t", TableCommit: TableCommit{IfPermanent: nets.PermanentSignature()}}, want: ErrConflict},
		"other base":                 {update: testUpdate{name: "t", TableCommit: TableCommit{IfBase: "other"}}, want: ErrConflict},
		"same base":                  {update: testUpdate{name: "t", TableCommit: TableCommit{IfBase: hash.Base().Signature()}}},
		"same value":                 {update: ifKey("a", IfValue([]byte("1")))},
		"other value":                {update: ifKey("b", IfValue([]byte("1"))), want: ErrConflict},
		"edit of a missing table":    {update: act("missing", ActionEdit), want: dict.ErrNoTable},
		"merge into a missing table": {update: act("missing", ActionMerge), want: dict.ErrNoTable},
		"import of a missing table":  {update: act("missing", ActionImport)},
		"restore of a missing table": {update: act("missing", ActionRestore)},
		"import of another type":     {update: act("nets", ActionImport), want: ErrExists},
		"restore of another type":    {update: act("nets", ActionRestore)},
		"drop of another type":       {update: act("nets", ActionDrop)},
		"edit of rules":              {update: act("nets", ActionEdit), want: dict.ErrBadSource},
		"text for a hash table":      {update: act("t", ActionText), want: ErrExists},
	} {
		t.Run(name, func(t *testing.T) {
			m := newCommitMachine(t)
			result := m.commitUpdates(testUpdate{name: "witness", entries: map[string]string{"k": "v"}}, test.update)
			if !errors.Is(result.Err(), test.want) || test.want != nil && !strings.Contains(result.Err().Error(), test.update.name) {
				t.Fatalf("%v, want %v with the name of the table", result.Err(), test.want)
			}
			if test.want == nil {
				m.want("witness", "k", "v")
			} else {
				m.want("witness", "k", "")
			}
			if isKept := m.f.StagedSize() > 0; isKept != (test.want != nil) {
				t.Errorf("the stage is kept: %t", isKept)
			}
		})
	}
}

// TestCommit_Actions ensures what each action does with the entries that the stage has, removes, or does not mention.
func TestCommit_Actions(t *testing.T) {
	for action, want := range map[Action]map[string]string{
		ActionEdit:    {"a": "", "b": "2", "c": "3"},
		ActionMerge:   {"a": "1", "b": "2", "c": "3"},
		ActionImport:  {"a": "", "b": "", "c": "3"},
		ActionRestore: {"a": "", "b": "", "c": "3"},
	} {
		t.Run(string(action), func(t *testing.T) {
			m := newCommitMachine(t)
			update := testUpdate{name: "t", TableCommit: TableCommit{Action: action}, entries: map[string]string{"c": "3"}}
			if action == ActionEdit {
				update.removed = map[string]string{"a": "-"}
			}
			result := m.commitUpdates(update, testUpdate{name: "witness"}, testUpdate{name: "nets", TableCommit: TableCommit{Action: ActionDrop}})
			for key, value := range want {
				m.want("t", key, value)
			}
			changed, _ := m.f.State().Table("t")
			untouched, _ := m.f.State().Table("witness")
			if changed.Version != result.Index || untouched.Version == result.Index {
				t.Errorf("after entry %d, the versions are %d with a change and %d without", result.Index, changed.Version, untouched.Version)
			}
			if _, exists := m.f.State().Table("nets"); exists || !m.f.CommitUsed() {
				t.Errorf("the dropped table exists: %t; earlier releases are kept out: %t", exists, m.f.CommitUsed())
			}
		})
	}
}

// TestImport_KeepsTemporaryValues ensures that no form of an import ends a temporary value, whether it changes or removes the value below.
func TestImport_KeepsTemporaryValues(t *testing.T) {
	id := ID{3}
	entries := map[string]string{"a": "new"}
	for name, runImport := range map[string]func(m *machine) Result{
		"whole table": func(m *machine) Result {
			m.chunk(id, 1, hashPart("t", entries))
			return m.do(Command{Body: &StageCommit{ID: id}})
		},
		"merge": func(m *machine) Result {
			m.chunk(id, 1, hashPart("t", entries))
			return m.do(Command{Body: &StageCommit{ID: id, Merge: true}})
		},
		"difference": func(m *machine) Result {
			m.chunk(id, 1, hashPart("t", entries), hashPart("t", map[string]string{"b": "-"}))
			return m.do(Command{Body: &StageCommit{ID: id, IfVersion: tableOf(m.f, "t").Version}})
		},
		"import action": func(m *machine) Result {
			return m.commitUpdates(testUpdate{name: "t", TableCommit: TableCommit{Action: ActionImport}, entries: entries})
		},
		"merge action": func(m *machine) Result {
			return m.commitUpdates(testUpdate{name: "t", TableCommit: TableCommit{Action: ActionMerge}, entries: entries})
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			temporary := temporaryPart("t", map[string]string{"a": "holiday", "b": "ban"})
			m.chunk(ID{2}, 1, hashPart("t", map[string]string{"a": "old", "b": "old"}), temporary)
			m.do(Command{Body: &StageCommit{ID: ID{2}}})

			if result := runImport(m); result.Status != Applied {
				t.Fatalf("%+v", result)
			}
			m.want("t", "a", "holiday")
			m.want("t", "b", "ban")
			if below := tableOf(m.f, "t").Item([]byte("a")).Permanent.Value; string(below) != "new" {
				t.Errorf("the permanent value is %q", below)
			}
		})
	}
}

// TestCommit_Networks ensures that single items can be edited in a cidr table, if their keys are networks, and in no other rules.
func TestCommit_Networks(t *testing.T) {
	m := newCommitMachine(t)
	m.loadRules(ID{1}, "rules", dict.TypePCRE, map[string]string{"00000001": "/x/ OK"})
	for i, test := range []struct {
		table, key string
		entries    map[string]string
		want       Status
	}{
		{table: "rules", key: "10.1.0.0/16", want: Refused},
		{table: "nets", key: "no-network", want: Refused},
		{table: "nets", key: "10.1.0.0/16", entries: numbered(0, 1), want: Refused},
		{table: "nets", key: "10.1.0.0/16", want: Applied},
	} {
		id, empty := ID{8, byte(i)}, hashPart(test.table, nil)
		network := dict.Item{Permanent: dict.Layer{Value: []byte("REJECT"), Rank: 1}}
		items := StagePart{Table: test.table, Type: TypeItems, Blocks: packedtest.Blocks(map[string]string{test.key: string(network.Encode())})}
		m.chunk(id, 1, empty, empty, hashPart(test.table, test.entries), items)
		if result := m.do(Command{Body: &Commit{ID: id}}); result.Status != test.want {
			t.Errorf("%s in %s: %+v", test.key, test.table, result)
		}
	}
	m.want("nets", "10.1.2.3", "REJECT")
}

// TestCommand_Refusals ensures that a command whose stage or table does not suit it says why, and changes nothing.
func TestCommand_Refusals(t *testing.T) {
	staged, rules, unknown := ID{2}, ID{3}, ID{4}
	m := newCommitMachine(t)
	m.chunk(staged, 1, StagePart{Table: "t", Type: dict.TypeHash})
	m.chunk(rules, 1, StagePart{Table: "t", Type: dict.TypeCIDR})
	for _, test := range []struct {
		body Body
		want error
	}{
		{body: &Commit{ID: unknown}, want: dict.ErrRetry},
		{body: &StageAbort{ID: unknown}, want: dict.ErrRetry},
		{body: &Commit{ID: staged}, want: dict.ErrBadSource},
		{body: &StageCommit{ID: staged, MustNotExist: true}, want: ErrConflict},
		{body: &StageCommit{ID: staged, IfVersion: 1}, want: ErrConflict},
		{body: &StageCommit{ID: rules}, want: ErrExists},
		{body: &Drop{Table: "missing"}, want: dict.ErrNoTable},
		{body: &ExpireItems{Table: "missing"}, want: dict.ErrNoTable},
	} {
		if err := m.do(Command{Body: test.body}).Err(); !errors.Is(err, test.want) {
			t.Errorf("%#v: %v, want %v", test.body, err, test.want)
		}
		m.want("t", "a", "1")
	}
	if err := new(Action).UnmarshalText([]byte("of a later release")); err == nil {
		t.Error("an unknown action is accepted")
	}
}

// TestResult_OpStatus ensures that a write that was not made is an error, which tells a temporary cause from a permanent one.
func TestResult_OpStatus(t *testing.T) {
	for want, result := range map[error]Result{
		nil:                    {Ops: []OpStatus{OpAbsent}},
		dict.ErrNoTable:        {Ops: []OpStatus{OpNoTable}},
		dict.ErrReadOnly:       {Ops: []OpStatus{OpRefused}},
		dict.ErrUnknownOutcome: {Status: Stale},
	} {
		if status, err := result.OpStatus("t"); !errors.Is(err, want) || err == nil && status != OpAbsent {
			t.Errorf("%+v: %v, %v; want %v", result, status, err, want)
		}
	}
}

// TestCondition_Holds ensures that each kind of condition tells apart exactly the items that it is meant to.
func TestCondition_Holds(t *testing.T) {
	var absent, plain, noted, covered dict.Item
	plain.Permanent.Value = []byte("v")
	noted = plain
	noted.Permanent.Note = "why"
	covered = plain
	covered.Temporary.Value = []byte("for now")
	covered.Expires = time.Unix(2e9, 0)
	ranked := covered
	ranked.Permanent.Rank = 1
	ranked.Temporary.Rank = 2
	items := map[string]dict.Item{"absent": absent, "plain": plain, "noted": noted, "covered": covered, "ranked": ranked}

	for condition, holdsFor := range map[Condition]string{
		"":                                  "absent plain noted covered ranked",
		IfAbsent:                            "absent",
		IfPresent:                           "plain noted covered ranked",
		IfValue([]byte("v")):                "plain noted",
		IfValue([]byte("for now")):          "covered ranked",
		IfItem(noted):                       "noted",
		IfItem(covered):                     "covered",
		IfTag(""):                           "absent",
		IfTag(string(IfValue([]byte("v")))): "plain",
		IfTag(TagOf(covered)):               "covered ranked",
	} {
		for name, item := range items {
			if got := condition.Holds(item); got != strings.Contains(holdsFor, name) {
				t.Errorf("the condition for %q holds for %s: %t", holdsFor, name, got)
			}
		}
	}
}

// TestCommit_KeyConditionsOfEachAction ensures that the conditions on keys also guard the actions that change a whole table.
func TestCommit_KeyConditionsOfEachAction(t *testing.T) {
	for _, action := range []Action{ActionEdit, ActionImport, ActionMerge, ActionText, ActionRestore, ActionDrop} {
		m := newCommitMachine(t)
		update := testUpdate{
			TableCommit: TableCommit{Action: action},
			name:        "t",
			conditions:  map[string]string{"192.0.2.1": string(IfPresent)},
		}
		if action == ActionText {
			update.name = "nets"
			update.typ = dict.TypeCIDR
		}
		if result := m.commitUpdates(update); result.Status != Conflict {
			t.Errorf("action %q: got %+v, want a conflict", action, result)
		}
	}
}
