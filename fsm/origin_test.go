package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// origins returns node and source of each change of a table.
func (m *machine) origins(table string) (list []string) {
	records, _ := m.f.History().Since(m.f.State(), table, 0)
	for _, r := range records {
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s %s", r.Node, r.Way)))
	}
	return list
}

// mixed is a batch of a node whose changes came about from several sources.
func mixed(seq uint64) Command {
	return Command{ID: WriteID{ID{7}, seq}, Origin: Origin{Node: "mx1", Way: WayProxywrite}, Body: &Write{Ops: []Op{
		{Way: WayProxywrite, Table: "t", Key: []byte("a"), Value: []byte("1")},
		{Way: WayCommand, Table: "t", Key: []byte("b"), Value: []byte("2")},
		{Table: "t", Key: []byte("c")},
		{Way: 200, Table: "t", Key: []byte("d"), Value: []byte("4")},
		{Kind: OpDelete, Way: WayProxywrite, Table: "t", Key: []byte("a")},
	}}}
}

// TestFSM_Origin ensures that the history tells where each change comes from, after a replay of the log too, and that
// nothing else depends on it.
func TestFSM_Origin(t *testing.T) {
	with, without := newMachine(t), newMachine(t)
	from := Origin{Node: "mx2", Way: WayCommand}
	stage := ID{1}
	for i, c := range []Command{
		{Origin: from, Body: &Create{Table: "t", Type: dict.TypeHash}},
		mixed(1),
		{Origin: Origin{Node: "mx3", Way: WayWatchFile}, Body: &Write{Ops: []Op{
			{Kind: OpDeleteIf, Way: WayWatchFile, Table: "t", Key: []byte("b"), Value: []byte("2")}}}},
		{Body: &StageChunk{stage, 1, []StagePart{{Table: "t", Type: dict.TypeHash}}}},
		{Origin: Origin{Node: "mx1", Way: WayRestore}, Body: &StageCommit{ID: stage}},
		{Origin: from, Body: &Drop{"t"}},
	} {
		if c.ID == (WriteID{}) {
			c.ID = WriteID{ID{9}, uint64(i + 1)}
		}
		with.apply(c)
		c.Origin = Origin{}
		without.apply(c)
		if a, b := fmt.Sprint(with.f.State().Tables()), fmt.Sprint(without.f.State().Tables()); a != b {
			t.Errorf("command %d: tables %s, without an origin %s", i, a, b)
		}
	}
	want := []string{"mx2 command", "mx1 proxywrite", "mx1 command", "mx1", "mx1 way 200", "mx1 proxywrite",
		"mx3 watch-file", "mx1 restore", "mx2 command"}
	if got := with.origins("t"); !slices.Equal(got, want) {
		t.Errorf("origins %q, want %q", got, want)
	}
	again := newMachine(t)
	again.f.ApplyBatch(with.logs)
	if got := again.origins("t"); !slices.Equal(got, want) {
		t.Errorf("after a replay: origins %q", got)
	}
}

// TestFSM_StageDelta ensures that a load of changes makes these and no others, in one entry, and nothing at all where
// the table is another one than it was made for.
func TestFSM_StageDelta(t *testing.T) {
	const count = 40
	for _, added := range []int{1, maxDifference} { // one by one in the history, or as a whole
		m := newMachine(t)
		m.create("t")
		base := map[string]string{}
		for i := range count {
			base[fmt.Sprintf("k%06d", i)] = "old"
		}
		m.load(ID{40}, "t", base)
		m.do(Command{Body: &StageCommit{ID: ID{40}}})
		version := m.f.State().Tables()[0].Version
		changed, gone := map[string]string{}, map[string]string{}
		for i := range added {
			changed[fmt.Sprintf("new%06d", i)] = "1"
		}
		for i := range count {
			key := fmt.Sprintf("k%06d", i)
			if i%4 == 0 {
				changed[key] = "changed"
			} else if i%4 == 1 {
				gone[key] = ""
			}
		}
		stage := ID{41}
		m.load(stage, "t", changed)
		m.chunk(stage, 2, StagePart{Table: "t", Type: dict.TypeHash, Blocks: packedtest.Blocks(gone)})
		delta := func(version uint64) Result {
			return m.do(Command{Origin: Origin{Node: "mx1", Way: WayImport}, Body: &StageCommit{ID: stage, IfVersion: version}})
		}
		before := m.f.State().Tables()[0]
		if r := delta(version - 1); r.Status != Conflict || len(m.f.Stages()) != 1 || m.f.State().Tables()[0] != before {
			t.Fatalf("with another version: %+v, %d stages", r, len(m.f.Stages()))
		}
		from0 := m.index
		if r := delta(version); r.Status != Applied || r.PreviousVersion != version || len(m.f.Stages()) != 0 {
			t.Fatalf("%+v, %d stages", r, len(m.f.Stages()))
		}
		for k, v := range base {
			_, goes := gone[k]
			if c, ok := changed[k]; ok {
				v = c
			} else if goes {
				v = ""
			}
			m.want("t", k, v)
		}
		m.want("t", "new000000", "1")
		records, _ := m.f.History().Since(m.f.State(), "t", from0)
		if whole := added > 1; len(records) != len(changed)+len(gone) && !whole || records[0].Whole != whole ||
			records[0].Node != "mx1" || records[0].Way != WayImport {
			t.Errorf("%d records, the first is of %v", len(records), records[0].Origin)
		}
		if r := delta(version); r.Status != NoStage {
			t.Errorf("once more: %+v", r)
		}
		m.do(Command{Body: &Drop{"t"}})
		m.load(stage, "t", changed)
		if r := m.do(Command{Body: &StageCommit{ID: stage, IfVersion: version}}); r.Status != Conflict {
			t.Errorf("without the table: %+v", r)
		}
	}
}
