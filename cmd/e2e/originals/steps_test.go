package originals

// This file has the steps of a history. Each value is a new one with a single recipient, so every edit replaces a whole value.

import (
	"maps"
	"slices"
	"testing/fstest"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

// minLines keeps a file so large that a few removed lines are a small edit.
const minLines = 6

// A step is something that an operator or a program does on one relay.
type step struct {
	name       string
	weight     int                                // how often it is chosen, relative to the others
	isPossible func(*history, *followedFile) bool // nil means always
	take       func(*history, *followedFile)
}

// calmSteps returns the steps of a site that deploys with Ansible, or edits on one relay and copies with rsync.
func calmSteps() []step {
	return []step{
		{name: "edit, and copy to all", weight: 3, take: editAndCopy},
		{name: "revert on all", weight: 1, isPossible: hasEarlierVersion, take: revertEverywhere},
	}
}

func fileSteps() []step {
	return append(calmSteps(), []step{
		{name: "edit", weight: 8, take: editLine},
		{name: "copy from another relay", weight: 6, take: copyFromOtherRelay},
		{name: "restore a backup", weight: 3, take: restoreEarlierVersion},
		{name: "lose most lines", weight: 1, take: loseMostLines},
		{name: "forget postmap", weight: 1, isPossible: hasDatabase, take: editOnlyText},
		{name: "postmap", weight: 1, isPossible: hasDatabase, take: build},
		{name: "postmap -i", weight: 2, isPossible: hasDatabase, take: insertKey},
		{name: "postmap -r", weight: 1, isPossible: hasDatabaseEntries, take: overwriteKey},
		{name: "postmap -d", weight: 2, isPossible: hasDatabaseEntries, take: removeKey},
		{name: "a broken postmap", weight: 1, isPossible: hasDatabaseEntries, take: truncateDatabase},
	}...)
}

// tableSteps returns the steps that change the raft table directly. The model reads the result of an undo or a restore from the table, so
// those need a table without holds, whose end could come at the same moment.
func tableSteps() []step {
	return []step{
		{name: "put", weight: 3, take: putKey},
		{name: "delete", weight: 3, isPossible: hasEntries, take: deleteKey},
		{name: "undo", weight: 4, isPossible: canUndo, take: undoLastChange},
		{name: "apply", weight: 2, isPossible: hasNoHold, take: applyDirectory},
		{name: "table restore", weight: 1, isPossible: canRestore, take: restoreTable},
		{name: "merge --force", weight: 6, isPossible: isHeld, take: force},
		{name: "merge --discard", weight: 6, isPossible: isHeld, take: discard},
	}
}

func (h *history) changeFiles() {
	if h.isCalm {
		h.takeStep(calmSteps())
	} else {
		h.takeStep(fileSteps())
	}
}

func (h *history) maybeChangeTable() {
	if h.isCalm {
		return
	}
	f := h.onRelays[0]
	info, err := f.relay.admin.Table(f.t.Context(), f.table)
	kit.Must(f.t, err)
	h.indexes = append(h.indexes, info.Version)
	if h.random.IntN(2) == 0 {
		h.takeStep(tableSteps())
	}
}

func (h *history) takeStep(steps []step) {
	f := pick(h.random, h.onRelays)
	var candidates []step
	for _, s := range steps {
		if s.isPossible == nil || s.isPossible(h, f) {
			candidates = append(candidates, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	chosen := pick(h.random, candidates)
	chosen.take(h, f)
	h.logf("%s: %s; %v", f.relay.Agent.Name, chosen.name, f.files)
}

// letTextDiffer sometimes makes a text and its database disagree before the migration.
func (h *history) letTextDiffer(f *followedFile) {
	if h.isCalm || f.builder == "" {
		return
	}
	switch h.random.IntN(6) {
	case 0:
		editOnlyText(h, f)
	case 1:
		insertKey(h, f)
	}
	h.logf("%s: migrate; %v", f.relay.Agent.Name, f.files)
}

func hasEarlierVersion(h *history, _ *followedFile) bool {
	return len(h.versions) > 1
}

func hasDatabase(_ *history, f *followedFile) bool {
	return f.builder != ""
}

func hasDatabaseEntries(_ *history, f *followedFile) bool {
	return len(f.database) > 0
}

func hasEntries(h *history, _ *followedFile) bool {
	return len(h.inRaft) > 0
}

func hasNoHold(h *history, _ *followedFile) bool {
	return !h.hasHold()
}

func canUndo(h *history, _ *followedFile) bool {
	return h.isChanged && !h.hasHold()
}

func canRestore(h *history, _ *followedFile) bool {
	return len(h.indexes) > 1 && !h.hasHold()
}

func isHeld(_ *history, f *followedFile) bool {
	return f.held != nil
}

func (h *history) newNumber() int {
	h.lastNumber++
	return h.lastNumber
}

// pickKey prefers the newest keys, so that several steps meet in one.
func (h *history) pickKey(f *followedFile, from entries) string {
	for number := h.lastNumber; number > 0; number-- {
		if from[f.key(number)] != "" && h.random.IntN(2) == 0 {
			return f.key(number)
		}
	}
	return pick(h.random, from.sortedKeys())
}

// withOneEdit returns the text of a relay with one line added, changed or removed.
func (h *history) withOneEdit(f *followedFile) entries {
	number := h.newNumber()
	switch choice := h.random.IntN(3); {
	case choice == 0 && len(f.text) > minLines:
		return f.text.without(h.pickKey(f, f.text))
	case choice == 1 && len(f.text) > 0:
		return f.text.with(h.pickKey(f, f.text), f.value(number))
	default:
		return f.text.with(f.key(number), f.value(number))
	}
}

func editLine(h *history, f *followedFile) {
	f.edit(h.withOneEdit(f))
	h.versions = append(h.versions, f.text)
}

func editAndCopy(h *history, f *followedFile) {
	editLine(h, f)
	for _, other := range h.onRelays {
		if other != f {
			other.edit(f.text)
		}
	}
}

func revertEverywhere(h *history, _ *followedFile) {
	earlier := h.versions[len(h.versions)-2]
	h.versions = append(h.versions, earlier)
	for _, f := range h.onRelays {
		f.edit(earlier)
	}
}

func copyFromOtherRelay(h *history, f *followedFile) {
	others := slices.DeleteFunc(slices.Clone(h.onRelays), func(other *followedFile) bool { return other == f })
	f.edit(pick(h.random, others).text)
}

func restoreEarlierVersion(h *history, f *followedFile) {
	f.restoreBackup(pick(h.random, h.versions))
}

func loseMostLines(h *history, f *followedFile) {
	f.edit(f.numbered(h.random.IntN(3)))
}

func editOnlyText(h *history, f *followedFile) {
	f.writeText(h.withOneEdit(f))
}

func build(_ *history, f *followedFile) {
	f.build()
}

func insertKey(h *history, f *followedFile) {
	number := h.newNumber()
	f.insert(f.key(number), f.value(number))
}

func overwriteKey(h *history, f *followedFile) {
	f.overwrite(h.pickKey(f, f.database), f.value(h.newNumber()))
}

func removeKey(h *history, f *followedFile) {
	f.remove(h.pickKey(f, f.database))
}

func truncateDatabase(h *history, f *followedFile) {
	keys := f.database.sortedKeys()
	f.copyDatabase(f.database.without(keys[h.random.IntN(len(keys)):]...), time.Now())
}

func putKey(h *history, f *followedFile) {
	number := h.newNumber()
	key := h.pickKey(f, h.inRaft.with(f.key(number), f.value(number)))
	f.put(key, f.value(number))
	h.expectTable(h.inRaft.with(key, f.value(number)))
}

func deleteKey(h *history, f *followedFile) {
	key := h.pickKey(f, h.inRaft)
	f.delete(key)
	h.expectTable(h.inRaft.without(key))
}

// expectTable records a direct change of the raft table.
func (h *history) expectTable(changed entries) {
	for _, key := range differingKeys(h.inRaft, changed) {
		h.allowed[key] = append(h.allowed[key], changed[key])
	}
	h.logf("the raft table becomes %v", changed)
}

func undoLastChange(h *history, f *followedFile) {
	const keepModified = true
	_, err := f.relay.admin.UndoChange(f.t.Context(), h.indexes[len(h.indexes)-1], !keepModified, withForce)
	kit.Must(f.t, err)
	h.expectTable(f.raftTable())
}

func restoreTable(h *history, f *followedFile) {
	const dryRun = true
	_, err := f.relay.admin.RestoreVersion(f.t.Context(), f.table, pick(h.random, h.indexes), !dryRun, withForce)
	kit.Must(f.t, err)
	h.expectTable(f.raftTable())
}

// applyDirectory deploys an export of the raft table, with the lines of one relay's text. A later postmap then repeats that deployment.
func applyDirectory(h *history, f *followedFile) {
	number := h.newNumber()
	content := h.inRaft.with(f.key(number), f.value(number))
	maps.Copy(content, f.text)
	name := f.table
	if f.hasRules {
		name += "." + f.tableType
	}
	var text string
	for _, key := range content.sortedKeys() {
		text += key + " " + content[key] + "\n"
	}
	_, err := f.relay.admin.Apply(f.t.Context(), fstest.MapFS{name: {Data: []byte(text)}}, []string{name}, withForce)
	kit.Must(f.t, err)
	h.expectTable(content)
}

func force(h *history, f *followedFile) {
	f.decide(api.MergeForce)
	if f.held != nil {
		h.failf("--force has left the hold %+v", f.held)
	}
}

func discard(_ *history, f *followedFile) {
	if f.decide(api.MergeDiscard) == api.MergeDiscard {
		f.accepted = f.version()
	}
}

// decide returns the action that the agent has carried out. There is none if the hold has just ended by itself.
func (f *followedFile) decide(action api.MergeAction) api.MergeAction {
	reports := f.relay.mergeFiles(api.MergeRequest{Files: []string{f.table}, Action: action, IsShown: true})
	f.noteReport(reports[0])
	return reports[0].Outcome
}
