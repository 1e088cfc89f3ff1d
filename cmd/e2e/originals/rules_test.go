package originals

// This file checks what adopt has done to a table against the test's model of it, a relayTable. The model has three versions of the entries:
//
//	source()     the file that people edit, usually the text, such as /etc/postfix/virtual
//	lastMerged   the source when adopt last merged it into the raft table
//	inRaft       the raft table before the run that is being checked
//
// The old difference is the set of keys on which the text and its database disagreed at the migration. The rules are:
//
//  1. Without --repair, adopt carries over only what has changed in the text since its last merge, and prints the undo.
//  2. The command that a warning advises either clears the warning, or prints what else the operator must do.
//  3. If a table had a text at its migration, the revert leaves a text from which postmap builds the same table, plus its unmerged lines.
//  4. The revert gives no file additional readers, and removes nothing that another Postfix instance needs.
//  5. A line that the agent has seen in the raft table counts as merged, whatever happens to other lines.
//  6. An edit that conflicts with the raft table is printed by each run, and stays in the status, until a repair has shown it.
//  7. A second run changes nothing, and reports no change.
//  8. A repair does not apply an old difference unless somebody has edited the text, or has run postmap.
//
// A program that never merges or warns would satisfy the first two. So the opposite is checked too: an ordinary edit is carried over, and
// the status reports a new entry that Postfix would have found without the migration.

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/cmd/internal/kit"
	"postraft/ops/api"
)

// checkOnlyChangesMerged checks rule 1. after is the raft table after a run without --repair.
func (rt *relayTable) checkOnlyChangesMerged(after entries) {
	source := rt.source()
	for _, key := range differingKeys(rt.inRaft, after) {
		isEdited := len(source) > 0 && source[key] != rt.lastMerged[key]
		if !isEdited || after[key] != source[key] {
			rt.failf("adopt has made a change that nobody has asked for: %s was %q, and is %q", key, rt.inRaft[key], after[key])
		}
	}
}

// checkUndoPrinted checks that the output of a run has the undo of its change to the raft table.
func (rt *relayTable) checkUndoPrinted(output string) {
	info, err := rt.relay.admin.Table(rt.t.Context(), rt.table)
	kit.Must(rt.t, err)
	if undo := fmt.Sprintf("postraft undo --index %d ", info.Version); !strings.Contains(output, undo) {
		rt.failf("adopt has printed no undo: want %q", undo)
	}
}

// mayLookReplaced reports whether the source has lost so many keys that adopt may treat it as a different file, and merge only additions.
func (rt *relayTable) mayLookReplaced() bool {
	source := rt.source()
	if rt.wasMissing || len(source) == 0 {
		return true
	}
	lostKeys := slices.DeleteFunc(rt.lastMerged.sortedKeys(), func(key string) bool { return source[key] != "" })
	return len(lostKeys) > 1 // The tables are small, so two keys can be most of a file.
}

// mustMerge reports whether adopt has to merge the edit of a key.
func (rt *relayTable) mustMerge(key string) bool {
	if rt.mayAwaitRepair(key) {
		return false
	}
	isNewKey := rt.source()[key] != "" && !rt.isKnownKey[key]
	if isNewKey {
		return true
	}
	if rt.mayLookReplaced() || slices.Contains(rt.oldDifference, key) || rt.isRepeatedEdit(key) {
		return false
	}
	wasInFile := rt.lastMerged[key] != ""
	isChangedInCluster := rt.inRaft[key] != rt.lastMerged[key] // In a conflict, the raft table wins.
	return wasInFile && !isChangedInCluster
}

// checkEditsMerged checks that a run has merged each edit that it must. after is the raft table after the run.
func (rt *relayTable) checkEditsMerged(after entries) {
	source := rt.source()
	for _, key := range differingKeys(rt.lastMerged, source) {
		if rt.mustMerge(key) && after[key] != source[key] {
			rt.failf("adopt has not carried over an edit: %s is %q in the file, and %q in the raft table", key, source[key], after[key])
		}
	}
}

// checkConflictsPrinted checks the first half of rule 6, and notes the new conflicts.
func (rt *relayTable) checkConflictsPrinted(after entries, output string) {
	if rt.mayLookReplaced() {
		return
	}
	for _, key := range differingKeys(rt.lastMerged, rt.source()) {
		mayBePutBack := rt.wasLeftOut[key] || slices.Contains(rt.oldDifference, key) // The line may have its imported value again.
		if after[key] != rt.source()[key] && !mayBePutBack && !rt.isLateCopy(key) {
			rt.conflicts[key] = rt.source()[key]
		}
		rt.wasLeftOut[key] = rt.wasLeftOut[key] || after[key] != rt.source()[key]
	}
	for key := range rt.conflicts {
		if !strings.Contains(rt.linesAboutSource(output), strconv.Quote(key)) {
			rt.failf("adopt does not name the conflict in %s: %q", key, rt.linesAboutSource(output))
		}
	}
}

func (rt *relayTable) linesAboutSource(output string) string {
	return strings.Join(regexp.MustCompile(`.*`+regexp.QuoteMeta(rt.path)+`\b.*`).FindAllString(output, -1), "\n")
}

// checkSecondRun checks rule 7. flags are those of the first run.
func (r *relay) checkSecondRun(flags ...string) {
	output := r.adoptAsAdvised(append(flags, "--json")...)
	if !regexp.MustCompile(`"changed": ?false`).MatchString(output) || strings.Contains(output, `"file_edits"`) {
		r.t.Errorf("a second run on %s reports a change:\n%s", r.Agent.Name, output)
	}
	for _, rt := range r.tables {
		if after := r.raftTable(rt.history); !maps.Equal(rt.inRaft, after) {
			rt.failf("a second run has changed the raft table to %v", after)
		}
	}
}

// checkNotWoken checks rule 8. after is the raft table after a repair.
func (rt *relayTable) checkNotWoken(after entries) {
	if !rt.isWoken && !maps.Equal(rt.inRaft, after) {
		rt.failf("the repair has applied a text that nobody maintains: %v", after)
	}
}

// missedKeys returns the new keys of the source that Postfix would find if the table had not been migrated. It returns none if the agent
// cannot read the source, and so cannot know of them.
func (rt *relayTable) missedKeys() []string {
	awaitsPostmap := rt.builder != "" && !maps.Equal(rt.source(), rt.database)
	if awaitsPostmap || !rt.isReadableByAgent() {
		return nil
	}
	return rt.newKeys()
}

// checkReported checks that the status reports the missed keys, and the second half of rule 6.
func (rt *relayTable) checkReported(warnings map[string]string) {
	if _, isReported := warnings[rt.table]; isReported {
		return
	}
	if len(rt.missedKeys()) > 0 {
		rt.failf("the status does not report %v", rt.missedKeys())
	}
	if len(rt.conflicts) > 0 && !rt.isHidden {
		rt.failf("the status no longer reports the conflicts %v", rt.conflicts)
	}
}

// checkRepairApplied checks that a repair has carried over the missed keys.
func (rt *relayTable) checkRepairApplied(after entries) {
	for _, key := range rt.missedKeys() {
		if after[key] != rt.source()[key] {
			rt.failf("the repair has not carried over %s", key)
		}
	}
}

// checkWarningEnded checks rule 2, with the warnings before and after a repair, and the output of the repair.
func (rt *relayTable) checkWarningEnded(before, after map[string]string, output string) {
	if warning, remains := after[rt.table]; remains {
		rt.failf("a warning has survived its repair: %s", warning)
	}
	_, wasReported := before[rt.table]
	isEmptied := rt.source() != nil && len(rt.source()) == 0
	if wasReported && isEmptied && len(rt.oldDifference) == 0 {
		rt.checkDeleteAdvised(output)
	}
}

// checkDeleteAdvised checks the output of a repair for an emptied source. A repair never empties a raft table, so it must list the remaining
// keys and the command that deletes them.
func (rt *relayTable) checkDeleteAdvised(output string) {
	keptKeys := slices.DeleteFunc(rt.lastMerged.sortedKeys(), func(key string) bool { return rt.inRaft[key] == "" })
	if len(keptKeys) == 0 {
		return
	}
	advice := rt.linesAboutSource(output)
	listsKey := strings.Contains(advice, strconv.Quote(keptKeys[0]))
	if !listsKey || !strings.Contains(advice, "delete") {
		rt.failf("the repair does not say how to remove %v: %q", keptKeys, advice)
	}
}

// statFiles returns the descriptions of the files that exist, by path.
func (rt *relayTable) statFiles() map[string]fs.FileInfo {
	infos := map[string]fs.FileInfo{}
	for _, path := range rt.paths() {
		info, err := os.Stat(path)
		if !errors.Is(err, fs.ErrNotExist) {
			kit.Must(rt.t, err)
			infos[path] = info
		}
	}
	return infos
}

// checkNotMoreReadable checks the first half of rule 4, for each file that the revert has written. rt.mode is what the operator has chosen.
func (rt *relayTable) checkNotMoreReadable(beforeRevert map[string]fs.FileInfo) {
	for path, info := range rt.statFiles() {
		previous := beforeRevert[path]
		isUntouched := previous != nil && previous.ModTime().Equal(info.ModTime())
		hasExtraRights := info.Mode().Perm()&^rt.mode != 0
		if !isUntouched && hasExtraRights {
			rt.failf("the revert has made a file more readable: %s has the mode %o instead of %o", path, info.Mode().Perm(), rt.mode)
		}
	}
}

// checkTextBuildsTable checks rule 3. A table that was migrated without a text must get none, because a program writes its database,
// and postmap would undo its changes.
func (rt *relayTable) checkTextBuildsTable() {
	_, hasText := rt.statFiles()[rt.path]
	if hasText {
		rt.touch(rt.path) // Postfix waits for a texthash file that has just been written.
	}
	found := rt.lookUp(rt.keys)
	if !rt.equalsRaftExceptEdits(found) {
		rt.failf("after the revert, Postfix finds other entries than the raft table has: %v", found)
	}
	rt.checkAwaitsPostmap(found)
	switch {
	case rt.isDatabaseOnly && rt.text == nil && rt.database != nil && hasText:
		rt.failf("the revert has given a bare database a text")
	case rt.isDatabaseOnly:
		return
	case !hasText:
		rt.failf("the revert has left no text")
	case rt.builder != "":
		rt.run("", rt.builder, rt.name())
		if found := rt.lookUp(rt.keys); !rt.equalsRaftExceptEdits(found) {
			rt.failf("the revert has left an outdated text, from which %s builds %v", rt.builder, found)
		}
	}
}

// equalsRaftExceptEdits reports whether the entries after a revert differ from the raft table only where they have kept an edit of the files.
func (rt *relayTable) equalsRaftExceptEdits(found entries) bool {
	for _, key := range differingKeys(found, rt.inRaft) {
		if !rt.isUnmergedEdit(key, found[key]) {
			return false
		}
	}
	return true
}

// checkAwaitsPostmap checks that a revert has given no effect to an unmerged line that the database did not have.
func (rt *relayTable) checkAwaitsPostmap(found entries) {
	for _, key := range differingKeys(found, rt.inRaft) {
		if rt.builder != "" && found[key] != rt.database[key] {
			rt.failf("after the revert, Postfix finds %q for %s, which neither the raft table nor the database had", found[key], key)
		}
	}
}

// addForgottenLine adds a line to a text without running postmap, so that no merge takes it. It returns the key, or "" if the table has no
// such text.
func (rt *relayTable) addForgottenLine() string {
	if rt.builder == "" || rt.text == nil || rt.isDatabaseOnly {
		return ""
	}
	key := rt.newKey()
	rt.writeText(rt.text.with(key, rt.newValue()))
	rt.logStep("add a line, and forget postmap")
	return key
}

// checkLineKept checks that a revert has left the line of a key in the text, at least as a comment.
func (rt *relayTable) checkLineKept(key string) {
	text, err := os.ReadFile(rt.path)
	kit.Must(rt.t, err)
	if !strings.Contains(string(text), key+rt.separator+rt.text[key]) {
		rt.failf("the revert has removed the unmerged line of %s:\n%s", key, text)
	}
}

// checkMirrorsKept checks the second half of rule 4: each mirror of the Postfix instance in configDir still exists, and is still updated. A
// mirror is a local file that the agent keeps equal to a raft table.
func (r *relay) checkMirrorsKept(configDir string) {
	status, err := r.Agent.Status()
	kit.Must(r.t, err)
	configuration := kit.ReadText(r.t, filepath.Join(configDir, "main.cf")) + kit.ReadText(r.t, filepath.Join(configDir, "master.cf"))
	mirrorPattern := regexp.MustCompile(`\w+:(` + regexp.QuoteMeta(r.Agent.Path("data-mirrors")) + `/[\w@]+)(?m:[ ,]|$)`)
	mirrors := mirrorPattern.FindAllStringSubmatch(configuration, -1)
	if len(mirrors) == 0 {
		r.t.Fatalf("the copied instance has no mirror:\n%s", configuration)
	}
	for _, mirror := range mirrors {
		path := mirror[1]
		isUpdated := slices.ContainsFunc(status.Mirrors, func(m api.MirrorState) bool { return strings.HasSuffix(m.Target, ":"+path) })
		if _, err := os.Stat(path); err != nil || !isUpdated {
			r.t.Errorf("the revert has taken a mirror from the copied instance: %s (updated: %t, error: %v)", path, isUpdated, err)
		}
	}
}
