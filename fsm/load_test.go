package fsm

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// TestFSM_LoadRemovesTooMuch ensures that a load whose sender has checked another version of the table is refused where it would
// remove too much of the present one, and changes nothing then.
func TestFSM_LoadRemovesTooMuch(t *testing.T) {
	m := newMachine(t)
	m.create("t")
	lines := map[string]string{"00000001": "# ours"}
	for i := range 20 {
		m.put("t", fmt.Sprint("key", i), "v")
		lines[fmt.Sprintf("%08d", i+2)] = "10.0.0.0/8 x"
	}
	m.loadRules(ID{1}, "nets", dict.TypeCIDR, lines)
	for i, c := range []struct {
		table, typ string
		next       map[string]string
		most       int
		want       string
	}{
		{"t", dict.TypeHash, map[string]string{"key1": "v", "other": "v"}, 0, "19 of 20 entries, and its max-removal is 50%"},
		{"t", dict.TypeHash, map[string]string{"other": "v"}, 100, "20 of 20 entries"},
		{"t", dict.TypeHash, map[string]string{"key1": "v"}, 100, ""},
		{"nets", dict.TypeCIDR, map[string]string{"00000001": "# ours", "00000002": " # a comment", "00000003": ""}, 100,
			"20 of 20 entries"},
		{"nets", dict.TypeCIDR, map[string]string{"00000001": "10.0.0.0/8 x"}, 94, "19 of 20 entries, and its max-removal is 94%"},
		{"nets", dict.TypeCIDR, map[string]string{"00000001": "10.0.0.0/8 x"}, 95, ""},
	} {
		m.set(c.table, dict.SettingsChange{MaxRemoval: &c.most})
		before, _ := m.f.State().Table(c.table)
		id := ID{2, byte(i)}
		m.chunk(id, 1, StagePart{Table: c.table, Type: c.typ, Blocks: packedtest.Blocks(c.next)})
		old := before.Version - 1
		r := m.do(Command{Body: &StageCommit{ID: id, CheckedVersion: &old}})
		after, _ := m.f.State().Table(c.table)
		if refused := c.want != ""; r.Text != c.want || (r.Status == TooMuch) != refused || (after == before) != refused {
			t.Errorf("%+v: %+v, and the table has %d entries", c, r, after.Len())
		}
	}
}
