package originals

// In the histories of this file nobody runs adopt after the migration, and the agents merge the edits. The rule is:
//
//	A key that only one side has changed ends with that change on all relays, and no entry is lost that nobody has deleted.
//
// The sides are the file of one relay and the raft table, which people also change with put, delete, undo and apply. In half of the
// histories, people edit the file of any relay. In the others, a deployment brings each version to one relay first, and to the others late.
// In each round, every table takes one step, and sometimes an agent is killed before or during its merges.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

const (
	mergeRounds = 14

	// minLines keeps a file so large that a few removed lines do not make it look like another file.
	minLines = 8
)

// TestAgentMerges ensures that generated histories obey the rule of this file. HISTORY_SEED selects other ones.
func TestAgentMerges(t *testing.T) {
	testkit.Long(t)
	kit.NeedPostfix(t)
	t.Parallel()
	s := newSite(t, firstSeed(t), scenario{relayCount: 3, mergedTables: 20})
	s.awaitAgents()
	var histories []*mergedHistory
	for i := range s.mergedTables {
		histories = append(histories, newMergedHistory(s, i))
	}
	for _, r := range s.relays {
		r.migrate()
	}

	for range mergeRounds {
		s.runMergeRound(histories)
		for _, h := range histories {
			h.check()
		}
		if t.Failed() {
			return
		}
	}
}

// mergedKinds returns the kinds of tables whose files the agent can read.
func mergedKinds() []kind {
	return slices.DeleteFunc(kinds(), func(k kind) bool { return k.isHidden || k.mode != publicMode })
}

// runMergeRound lets each table take one step, and waits until no agent has a merge left.
func (s *site) runMergeRound(histories []*mergedHistory) {
	var editing []*mergedHistory
	for _, h := range histories {
		if !h.changeRaftTable() {
			editing = append(editing, h)
		}
	}
	victim := s.relays[s.random.IntN(len(s.relays))].Agent
	fault := s.random.IntN(4)
	if fault == 0 {
		victim.Kill() // It finds the edits when it starts again.
	}
	for _, h := range editing {
		h.changeFile()
	}
	if fault == 1 {
		time.Sleep(time.Duration(s.random.IntN(500)) * time.Millisecond) // The kill comes at a random moment of the merges.
		victim.Kill()
	}
	if fault <= 1 {
		victim.Start()
		s.awaitAgents()
	}

	for _, r := range s.relays {
		r.fileWarnings() // This makes the agent notice the edits now.
		r.Agent.AwaitStatus("the end of the merges", func(status api.Status) error {
			if len(status.StaleTables) > 0 {
				return fmt.Errorf("these tables are stale: %v", status.StaleTables)
			}
			return nil
		})
	}
}

// A mergedHistory is the model of one table.
type mergedHistory struct {
	*history
	onRelays []*relayTable

	want      entries         // the raft table
	contested entries         // the file's values of the keys that both sides have just changed; the raft table may have either value
	isUndone  map[string]bool // an undo has reverted the last edit of the key
	undoable  entries         // the raft table before the last step, if that was an edit which has changed it

	versions []entries           // of a deployed file, oldest first; nil if people edit the files
	position map[*relayTable]int // the index of the version that a relay has
	inGit    entries             // the file for "postraft apply"; nil before the first apply
}

// newMergedHistory gives one table of a site the same files on all relays.
func newMergedHistory(s *site, index int) *mergedHistory {
	first := s.relays[0].tables[index]
	h := &mergedHistory{history: first.history, want: entries{}, isUndone: map[string]bool{}, position: map[*relayTable]int{}}
	for range minLines + 2 {
		h.want[first.newKey()] = first.newValue()
	}
	for _, r := range s.relays {
		rt := r.tables[index]
		rt.install(maps.Clone(h.want))
		h.onRelays = append(h.onRelays, rt)
	}
	if index%2 == 0 {
		h.versions = []entries{maps.Clone(h.want)}
	}
	return h
}

// install writes the text, and builds its database.
func (rt *relayTable) install(content entries) {
	rt.writeText(content)
	if rt.builder != "" {
		rt.build()
	}
}

// effective returns the entries that plain Postfix would find.
func (rt *relayTable) effective() entries {
	if rt.builder == "" {
		return rt.text
	}
	return rt.database
}

func pick[T any](random *rand.Rand, items []T) T {
	return items[random.IntN(len(items))]
}

// changeRaftTable sometimes takes a step that changes the raft table directly, and reports whether it has.
func (h *mergedHistory) changeRaftTable() bool {
	rt := pick(h.random, h.onRelays)
	before := h.undoable
	h.undoable = nil
	h.contested = entries{}
	switch choice := h.random.IntN(12); {
	case choice < 3 && before != nil:
		h.undo(rt, before)
	case choice == 3:
		key := h.pickKey(h.want.with(rt.newKey(), ""))
		h.want = h.want.with(key, rt.newValue())
		h.isUndone[key] = false
		rt.putEntry(key, h.want[key])
		rt.logStep("put " + key)
	case choice == 4:
		key := h.pickKey(h.want)
		if h.versions != nil && h.versions[len(h.versions)-1][key] == "" {
			return false // The history could not tell this deletion from an earlier one that a late relay has yet to get.
		}
		h.want = h.want.without(key)
		h.isUndone[key] = false
		rt.deleteKey(key)
		rt.logStep("delete " + key)
	case choice == 5:
		h.apply(rt)
	default:
		return false
	}
	return true
}

func (h *mergedHistory) undo(rt *relayTable, before entries) {
	info, err := rt.relay.admin.Table(rt.t.Context(), h.table)
	kit.Must(rt.t, err)
	_, err = rt.relay.admin.UndoChange(rt.t.Context(), info.Version, false, true)
	kit.Must(rt.t, err)
	for _, key := range differingKeys(before, h.want) {
		h.isUndone[key] = true
	}
	h.want = before
	rt.logStep("undo")
}

// apply deploys a directory whose file has one more line than at the last apply. It starts as an export of the raft table.
func (h *mergedHistory) apply(rt *relayTable) {
	isFirst := h.inGit == nil
	if isFirst {
		h.inGit = h.want
	}
	key := rt.newKey()
	h.inGit = h.inGit.with(key, rt.newValue())
	h.want = h.want.with(key, h.inGit[key])

	name := h.table
	if h.hasRules {
		name += ".cidr"
	}
	var text strings.Builder
	for _, key := range h.inGit.sortedKeys() {
		fmt.Fprintf(&text, "%s %s\n", key, h.inGit[key])
	}
	_, err := rt.relay.admin.Apply(rt.t.Context(), fstest.MapFS{name: {Data: []byte(text.String())}}, []string{name}, isFirst)
	kit.Must(rt.t, err)
	rt.logStep("apply " + key)
}

// changeFile takes a step that changes the files of one relay.
func (h *mergedHistory) changeFile() {
	rt := pick(h.random, h.onRelays)
	before := rt.effective()
	isLate := h.position[rt] < len(h.versions)-1
	switch choice := h.random.IntN(8); {
	case isLate:
		h.position[rt] = min(h.position[rt]+1+h.random.IntN(2), len(h.versions)-1)
		rt.install(h.versions[h.position[rt]])
		rt.logStep("get a deployment late")
		return // The raft table has had this edit, and must stay as it is.
	case h.versions != nil:
		rt.install(h.editOneLine(rt))
		h.versions = append(h.versions, rt.text)
		h.position[rt]++
		rt.logStep("get a deployment first")
	case choice == 0 && rt.builder != "":
		insertIntoDatabase(rt)
		rt.logStep("postmap -i")
	case choice == 1:
		rt.writeText(h.editOneLine(rt))
		rt.logStep("edit without postmap")
	default:
		rt.install(h.editOneLine(rt))
		rt.logStep("edit")

		// Nobody has deleted a key from "postmap -i" that the rebuilt database lacks.
		before = maps.Clone(before)
		maps.DeleteFunc(before, func(key, _ string) bool { return slices.Contains(rt.insertedKeys, key) })
	}
	h.expectEdit(before, rt.effective())
}

// editOneLine returns the text of a relay with one line added, changed or removed.
func (h *mergedHistory) editOneLine(rt *relayTable) entries {
	switch choice := h.random.IntN(4); {
	case choice == 0 && len(rt.text) > minLines:
		return rt.text.without(h.pickKey(rt.text))
	case choice == 1:
		return rt.text.with(rt.newKey(), rt.newValue())
	case choice == 2:
		return rt.text.with(rt.lastKey(), rt.newValue()) // The newest line is the most likely to have been undone.
	default:
		return rt.text.with(h.pickKey(rt.text), rt.newValue())
	}
}

// expectEdit applies the rule to an edit of the effective entries.
func (h *mergedHistory) expectEdit(before, after entries) {
	wantBefore := h.want
	for _, key := range differingKeys(before, after) {
		isOnlySide := h.want[key] == before[key] || h.isUndone[key] && h.versions != nil
		switch {
		case !isOnlySide:
			h.contested[key] = after[key]
		case after[key] == "":
			h.want = h.want.without(key)
		default:
			h.want = h.want.with(key, after[key])
		}
		h.isUndone[key] = false
	}
	if len(h.contested) == 0 && !maps.Equal(wantBefore, h.want) {
		h.undoable = wantBefore
	}
}

// check compares the raft table on each relay with the model.
func (h *mergedHistory) check() {
	for _, rt := range h.onRelays {
		rt.awaitOtherRelays()
		found := rt.relay.raftTable(h.history)
		for _, key := range differingKeys(h.want, found) {
			inFile, isContested := h.contested[key]
			if !isContested || found[key] != inFile {
				rt.failf("%s is %q, want %q", key, found[key], h.want[key])
			}
		}
		h.want = found
		h.contested = nil // The other relays must agree.
	}
	h.inRaft = h.want
}

// awaitOtherRelays waits until this relay has the changes that the others have made, as a consistent read does.
func (rt *relayTable) awaitOtherRelays() {
	const exact, consistent = false, true
	_, err := rt.relay.admin.Get(rt.t.Context(), rt.table, []byte(rt.lastKey()), exact, consistent)
	kit.Must(rt.t, err)
}
