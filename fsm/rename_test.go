package fsm

import (
	"strings"
	"testing"
	"time"

	"postraft/dict"
)

func (m *machine) rename(from, to string) Result {
	m.t.Helper()
	return m.do(Command{Origin: Origin{Node: "mx1", Way: WayCommand}, Body: &Rename{from, to}})
}

// TestRename ensures that a renamed table keeps its entries, their order, its settings, its digest and its history, which
// shows the rename, and that a name must be free.
func TestRename(t *testing.T) {
	m := newMachine(t)
	m.cached("old", dict.Settings{MaxEntries: 2, ExpireAfter: time.Hour})
	m.put("old", "b", "1")
	first := m.index
	m.put("old", "a", "1")
	m.pass("old", time.Minute)
	m.create("taken")
	was := m.f.State().Tables()[0]
	for _, c := range []struct {
		from, to string
		want     Status
		text     string
	}{{"old", "taken", Exists, "taken, of type hash"}, {"old", "old", Exists, "old"}, {"none", "new", NoTable, "none"},
		{"old", "a/b", Refused, "a/b"}, {"old", "new", Applied, ""}} {
		if r := m.rename(c.from, c.to); r.Status != c.want || !strings.Contains(r.Text, c.text) {
			t.Errorf("rename of %s to %s: %+v", c.from, c.to, r)
		}
	}
	is := m.f.State().Tables()[0]
	was.Name, was.Version = "new", m.index
	if is != was || len(m.f.State().Tables()) != 2 {
		t.Errorf("the table is %+v, want %+v", is, was)
	}
	versions, from := m.f.History().Versions(m.f.State(), "new")
	if len(versions) != 1 || versions[0].Way != WayRename || versions[0].Node != "mx1" || from != 1 {
		t.Errorf("the history has %+v, and all from %d on", versions, from)
	}
	if then, ok := m.f.History().At(m.f.State(), "new", first); !ok || then.Len() != 1 {
		t.Errorf("before the last change: %+v %v", then, ok)
	}
	if _, ok := m.f.History().At(m.f.State(), "old", first); ok {
		t.Error("the history is still there under the old name")
	}
	m.put("new", "c", "1") // b was written first
	m.wantKeys("new", "a c, 0 expired, 1 evicted")

	m.loadRules(ID{1}, "nets", dict.TypeCIDR, map[string]string{"00000001": "10.0.0.0/8 x"})
	m.want("nets", "10.0.0.1", "x")
	m.rename("nets", "old")
	m.want("old", "10.0.0.1", "x")
}
