package originals

// This file judges the histories. There are four rules:
//
//  1. Without --repair, adopt carries over only what has changed in the text since its last merge, and prints the undo.
//  2. The remedy of a warning ends it, or says what will.
//  3. If a table had a text at its migration, the revert leaves a text that builds it.
//  4. The revert makes nothing more readable, and takes nothing from another instance.
//
// A program that never merges or warns would satisfy the first two. So the opposite is checked too: an ordinary edit is carried over, and
// the status reports a new entry that Postfix would have got.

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
func (o *original) checkOnlyChangesMerged(after entries) {
	source := o.source()
	for _, key := range differingKeys(o.inRaft, after) {
		isEdited := len(source) > 0 && source[key] != o.merged[key]
		if !isEdited || after[key] != source[key] {
			o.failf("adopt has made a change that nobody has asked for: %s was %q, and is %q", key, o.inRaft[key], after[key])
		}
	}
}

// checkUndoPrinted checks that the output of a run has the undo of its change to the raft table.
func (o *original) checkUndoPrinted(output string) {
	info, err := o.relay.admin.Table(o.t.Context(), o.table)
	kit.Must(o.t, err)
	if undo := fmt.Sprintf("postraft undo --index %d ", info.Version); !strings.Contains(output, undo) {
		o.failf("adopt has printed no undo: want %q", undo)
	}
}

// checkEditsMerged checks that a run has carried over each new entry, and each ordinary edit of an entry that the cluster has not changed.
func (o *original) checkEditsMerged(after entries) {
	source := o.source()
	lostKeys := slices.DeleteFunc(o.merged.sortedKeys(), func(key string) bool { return source[key] != "" })
	mayBeReplaced := o.wasMissing || len(source) == 0 || len(lostKeys) > 1 || len(o.oldKeys) > 0 && len(lostKeys) > 0
	for _, key := range differingKeys(o.merged, source) {
		isNew := source[key] != "" && !o.wasImported[key]
		isOrdinary := !mayBeReplaced && o.merged[key] != "" && o.inRaft[key] == o.merged[key] && !slices.Contains(o.oldKeys, key)
		if (isNew || isOrdinary) && after[key] != source[key] {
			o.failf("adopt has not carried over an edit: %s is %q in the file, and %q in the raft table", key, source[key], after[key])
		}
	}
}

// overdueKeys returns the new keys that plain Postfix would have by now, and that the agent can see. They include an old difference.
func (o *original) overdueKeys() []string {
	isInEffect := o.builder == "" || maps.Equal(o.source(), o.database)
	if !isInEffect || !o.isReadableByAgent() {
		return nil
	}
	return o.newKeys()
}

// checkReported checks that the status reports the overdue keys.
func (o *original) checkReported(warnings map[string]string) {
	if _, isReported := warnings[o.table]; !isReported && len(o.overdueKeys()) > 0 {
		o.failf("the status does not report %v", o.overdueKeys())
	}
}

// checkRepairApplied checks that a repair has carried over the overdue keys.
func (o *original) checkRepairApplied(after entries) {
	for _, key := range o.overdueKeys() {
		if after[key] != o.source()[key] {
			o.failf("the repair has not carried over %s", key)
		}
	}
}

// checkWarningEnded checks rule 2, with the warnings before and after a repair. The repair cannot apply a text that has lost all its entries,
// so its output must name the keys and the command that deletes them.
func (o *original) checkWarningEnded(before, after map[string]string, output string) {
	if warning, remains := after[o.table]; remains {
		o.failf("a warning has survived its repair: %s", warning)
	}
	_, wasReported := before[o.table]
	isEmptied := o.source() != nil && len(o.source()) == 0
	if !wasReported || !isEmptied || len(o.oldKeys) > 0 {
		return
	}
	remarks := regexp.MustCompile(regexp.QuoteMeta(o.path)+`\b.*`).FindAllString(output, -1)
	said := strings.Join(remarks, "\n")
	kept := slices.DeleteFunc(o.merged.sortedKeys(), func(key string) bool { return o.inRaft[key] == "" })
	if len(kept) > 0 && !(strings.Contains(said, strconv.Quote(kept[0])) && strings.Contains(said, "delete")) {
		o.failf("the repair does not say how to remove %v: %q", kept, said)
	}
}

// statFiles returns the descriptions of the files that exist, by path.
func (o *original) statFiles() map[string]fs.FileInfo {
	infos := map[string]fs.FileInfo{}
	for _, path := range o.paths() {
		info, err := os.Stat(path)
		if !errors.Is(err, fs.ErrNotExist) {
			kit.Must(o.t, err)
			infos[path] = info
		}
	}
	return infos
}

// checkNotMoreReadable checks the first half of rule 4, for each file that the revert has written. o.mode is what the operator has chosen.
func (o *original) checkNotMoreReadable(beforeRevert map[string]fs.FileInfo) {
	for path, info := range o.statFiles() {
		previous := beforeRevert[path]
		isUntouched := previous != nil && previous.ModTime().Equal(info.ModTime())
		if !isUntouched && info.Mode().Perm()&^o.mode != 0 {
			o.failf("the revert has made a file more readable: %s has the mode %o instead of %o", path, info.Mode().Perm(), o.mode)
		}
	}
}

// checkTextBuildsTable checks rule 3. A bare database must stay without a text, because postmap would undo the changes of its owner.
func (o *original) checkTextBuildsTable() {
	_, hasText := o.statFiles()[o.path]
	if hasText {
		o.touch(o.path) // Postfix waits for a texthash file that has just been written.
	}
	if found := o.lookUp(o.keys); !maps.Equal(found, o.inRaft) {
		o.failf("after the revert, Postfix finds other entries than the raft table has: %v", found)
	}
	switch {
	case o.isBare && o.text == nil && o.database != nil && hasText:
		o.failf("the revert has given a bare database a text")
	case o.isBare:
		return
	case !hasText:
		o.failf("the revert has left no text")
	case o.builder != "":
		o.run("", o.builder, o.name())
		if found := o.lookUp(o.keys); !maps.Equal(found, o.inRaft) {
			o.failf("the revert has left an outdated text, from which %s builds %v", o.builder, found)
		}
	}
}

// checkMirrorsKept checks the second half of rule 4: each mirror that the instance in configDir names still exists, and is still updated.
func (r *relay) checkMirrorsKept(configDir string) {
	status, err := r.agent.Status()
	kit.Must(r.t, err)
	configuration := r.read(filepath.Join(configDir, "main.cf")) + r.read(filepath.Join(configDir, "master.cf"))
	mirrorPattern := regexp.MustCompile(`\w+:(` + regexp.QuoteMeta(r.agent.Path("data-mirrors")) + `/[\w@]+)(?m:[ ,]|$)`)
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
