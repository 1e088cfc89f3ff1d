package adoptedfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// TestExamine_Indexed ensures that every way to change an indexed file is an edit, and that only one version stays on disk.
func TestExamine_Indexed(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\nb 1\nc 1\n")
	h.put("b", "put")
	h.wantMerged("without an edit", "a=1 b=put c=1", "")

	h.edit("a 2\nb 1\nc 1\nd 1\n")
	h.wantMerged("after postmap", "a=2 b=put c=1 d=1", "")
	h.run("postmap", "-d", "d", "hash:"+h.path)
	h.wantMerged("after postmap -d", "a=2 b=put c=1", "")

	h.must(os.Rename(h.path, h.path+".old"))
	h.wantMerged("without the text", "a=2 b=put c=1", "")
	h.edit("a 2\nb 3\nc 1\n")
	h.wantMerged("after a new text", "a=2 b=3 c=1", "")

	for i, indexType := range []string{"lmdb", "cdb", "btree", "hash"} {
		h.writeText(fmt.Sprintf("a 2\nb 3\nc %d\n", i))
		h.run("postmap", indexType+":"+h.path)
		h.restart()
		h.wantMerged("after the move to "+indexType, fmt.Sprintf("a=2 b=3 c=%d", i), "")
	}
	h.must(os.Remove(h.path + ".db"))
	h.wantMerged("with only abandoned files", "a=2 b=3 c=3", "")
	if stored, _ := filepath.Glob(h.store.path("adopted-*")); len(stored) != 1 || !h.file().IsMissing {
		t.Errorf("the store has %q, and the status is %+v", stored, h.file().Status)
	}
}

// TestExamine_Holds ensures that a held version reports its keys, makes the table stale only for a new key, and ends with its cause.
func TestExamine_Holds(t *testing.T) {
	const all = "a=1 b=1 c=1 d=1"
	h := newMigratedHost(t, "hash", "a 1\nb 1\nc 1\nd 1\n")
	h.edit("a 1\n")
	h.wantMerged("after the loss of most keys", all, api.HeldLostMost)
	if f := h.file(); f.HeldHasNewKeys || f.Held.DeletedCount != 3 || len(f.PublishedTrail()) != 2 {
		t.Errorf("the status is %+v with %+v, and the trail %q", f.Status, f.Held, f.PublishedTrail())
	}
	h.edit("a 1\nb 1\nnew 1\n")
	h.writeText("a 1\nb 1\nc 1\nd 1\nnew 1\n")
	h.wantMerged("after a broken postmap", all, api.HeldTextHasKeys)
	if !h.file().HeldHasNewKeys {
		t.Error("the new key would be rejected")
	}
	h.must(os.Remove(h.path))
	h.wantMerged("without the file", all, "")

	h.edit("a 1\nb 1\nc 1\nd 2\n")
	h.tracker.CheckWriters = func(...string) error { return errOtherWriters }
	h.wantMerged("with other writers", all, api.HeldOtherWriters)
	h.must(h.tracker.Discard(h.examine()))
	h.wantMerged("after a discard", all, "")
	h.restart()
	h.edit("a 1\nb 1\nc 2\nd 2\n")
	h.wantMerged("after the next edit", "a=1 b=1 c=2 d=1", "")

	h.edit("a 1\nb 1\nc 1\nd 2\n")
	request := h.request()
	request.OtherTrails = map[string]filemerge.Trail{"mx2": h.file().Trail}
	h.tracker.Examine(t.Context(), h.file(), request)
	if held := h.file().Held; held == nil || held.Reason != api.HeldRevert || held.NeedsDecision() {
		t.Errorf("a revert on one relay has the hold %+v", held)
	}

	h.put("x", "1")
	h.must(os.Remove(h.store.path(versionName("file", h.file().Digest))))
	h.restart()
	h.wantMerged("without the base", "a=1 b=1 c=2 d=1 x=1", api.HeldNoBase)
}

// TestExamine_ReturnAfterDiscard ensures that the file which returns after an empty one was discarded overwrites no change of the table, and
// that its next edit does.
func TestExamine_ReturnAfterDiscard(t *testing.T) {
	for _, fileType := range []string{"texthash", "regexp"} {
		t.Run(fileType, func(t *testing.T) {
			h := newMigratedHost(t, fileType, "/a/ 1\n/b/ 1\n/c/ 1\n")
			h.writeText("/a/ put\n/b/ 1\n")
			_, changed := h.describe(fileType, dict.TypeHash)
			h.write("", fsm.WayCommand, changed)
			h.writeText("")
			h.wantMerged("with the empty file", "/a/=put /b/=1", api.HeldLostMost)
			h.must(h.tracker.Discard(h.examine()))
			h.must(h.tracker.SaveAndTidy("file"))
			h.restart()

			h.writeText("/a/ 1\n/b/ 1\n/c/ 1\n/d/ 1\n")
			h.wantMerged("after its return", "/a/=put /b/=1 /d/=1", "")
			h.wantLeftOut("after its return", "/a/=1 (discarded_version), /c/=1 (discarded_version)")
			h.writeText("/a/ 2\n/b/ 1\n/c/ 1\n/d/ 1\n")
			h.wantMerged("after an edit", "/a/=2 /b/=1 /d/=1", "")
			if stored, _ := filepath.Glob(h.store.path("adopted-*")); len(stored) != 1 {
				t.Errorf("the store has %q", stored)
			}
		})
	}
}

// TestUpgrade_AfterDowngrade ensures that the keys of a version which was held before a downgrade are reported after the next upgrade.
func TestUpgrade_AfterDowngrade(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\n")
	h.tracker.CheckWriters = func(...string) error { return errOtherWriters }
	h.edit("a 1\nb 1\n")
	h.wantMerged("before the downgrade", "a=1", api.HeldOtherWriters)
	f := h.file()
	f.Original = Original{AdoptedFile: f.AdoptedFile, Stat: f.Stat, LastSeen: f.LastSeen, HadEditWarning: true}
	h.must(h.tracker.Save())
	h.restart()
	h.wantMerged("after the upgrade", "a=1", "")
	h.wantLeftOut("after the upgrade", "b=1 (upgrade)")
}

// TestExamine_Aliases ensures that an indexed file which postalias has not built is no version of an alias table.
func TestExamine_Aliases(t *testing.T) {
	h := newHost(t)
	h.writeText("root: ann\nstaff: ann,bob\n")
	h.run("postalias", "hash:"+h.path)
	h.migrate("hash", dict.TypeAliases)
	h.run("postmap", "hash:"+h.path)
	h.wantMerged("after postmap", "root=ann staff=ann, bob", api.HeldUnreadable)
	h.writeText("root: ann\nstaff: ann,bob\njobs: bob,eve\n")
	h.run("postalias", "hash:"+h.path)
	h.wantMerged("after postalias", "jobs=bob, eve root=ann staff=ann, bob", "")
}

// TestExamine_OldText ensures that a text from before the migration adds its lines, deletes nothing, and is reported until that is resolved.
func TestExamine_OldText(t *testing.T) {
	h := newHost(t)
	h.edit("a 1\nb 1\nc 1\n")
	h.writeText("a 1\nb old\nforgotten 1\n")
	h.migrate("hash", dict.TypeHash)
	h.wantMerged("after the migration", "a=1 b=1 c=1", "")
	if h.file().Unbuilt != nil {
		t.Errorf("an untouched text is reported: %+v", h.file().Unbuilt)
	}

	h.run("postmap", "hash:"+h.path)
	h.wantMerged("after postmap", "a=1 b=1 c=1 forgotten=1", "")
	h.restart()
	h.wantLeftOut("after a restart", "b=old (old_text), c= (old_text)")
	h.put("b", "old")
	h.examine()
	h.wantLeftOut("after a put", "c= (old_text)")
	h.edit("a 1\nb old\nc 2\nforgotten 1\n")
	h.wantMerged("after another edit", "a=1 b=old c=2 forgotten=1", "")
	h.wantLeftOut("after another edit", "")
}

// TestExamine_Unbuilt ensures that a text gives no values, and that only a new key in it makes the table stale.
func TestExamine_Unbuilt(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\nb 1\nc 1\n")
	for _, step := range []struct {
		change            func()
		wantCounts        string
		wantNewKeys       bool
		description, want string
	}{
		{description: "comment", change: func() { h.writeText("# x\na 1\nb 1\nc 1\n") }, want: "a=1 b=1 c=1"},
		{description: "deletion", change: func() { h.writeText("a 1\nc 1\n") }, want: "a=1 b=1 c=1", wantCounts: "0 added, 0 changed, 1 deleted"},
		{
			description: "addition", change: func() { h.writeText("a 1\nb 1\nc 1\nd 1\n") },
			want: "a=1 b=1 c=1", wantCounts: "1 added, 0 changed, 0 deleted", wantNewKeys: true,
		},
		{
			description: "postmap -d", change: func() { h.run("postmap", "-d", "c", "hash:"+h.path) },
			want: "a=1 b=1", wantCounts: "1 added, 0 changed, 0 deleted", wantNewKeys: true,
		},
		{description: "postmap", change: func() { h.edit("a 1\nb 1\nd 1\n") }, want: "a=1 b=1 d=1"},
	} {
		step.change()
		h.wantMerged(step.description, step.want, "")
		counts := ""
		if unbuilt := h.file().Unbuilt; unbuilt != nil {
			counts = unbuilt.Counts()
		}
		if counts != step.wantCounts || h.file().UnbuiltHasNewKeys != step.wantNewKeys {
			t.Errorf("%s: the text has %q, and new keys: %t", step.description, counts, h.file().UnbuiltHasNewKeys)
		}
	}
}

// TestExamine_Rules ensures that a text is merged only in complete lines, and that an unsupported rule is reported with its line.
func TestExamine_Rules(t *testing.T) {
	h := newMigratedHost(t, "pcre", "/a/ OK\n/b/ OK\n/c/ OK\n/d/ OK\n")
	settled := h.request()
	h.writeText("/a/ OK\n/b/ OK\n/c/ OK\n/d/ REJ")
	h.wantBeingWritten("after a change since it has settled", settled)
	changing := h.request()
	changing.Completeness = Changing
	h.wantBeingWritten("with a partial line", changing)
	h.writeText("/a/ OK\n/b/ OK\n")
	h.wantBeingWritten("without its end", changing)
	changing.Completeness = Overdue
	if merge, err := h.tracker.Examine(t.Context(), h.file(), changing); merge == nil || err != nil {
		t.Errorf("a text that never settles is not merged: %v", err)
	}

	h.writeText("/a/ OK\n/\\p{L}/ OK\n")
	h.wantMerged("with an unsupported rule", "/a/=OK /b/=OK /c/=OK /d/=OK", api.HeldUnreadable)
	if f := h.file(); !strings.Contains(f.Held.Cause, "line 2") || !f.HeldHasNewKeys || f.PublishedTrail() != nil {
		t.Errorf("the status is %+v with %+v", f.Status, f.Held)
	}

	h.writeText("/a/ OK\n/b/ OK\n/c/ OK\n/e/ OK\n")
	h.wantMerged("after the correction", "/a/=OK /b/=OK /c/=OK /e/=OK", "")
	h.must(os.WriteFile(h.path+".new", []byte("/a/ OK\n/b/ OK\n/c/ OK\n/f/ OK\n"), 0o644))
	h.must(os.Chtimes(h.path+".new", h.clock, h.clock))
	h.must(os.Rename(h.path+".new", h.path))
	h.wantMerged("with the same size and time", "/a/=OK /b/=OK /c/=OK /f/=OK", "")
}

// TestExamine_Crash ensures that a revert is an edit wherever the agent has died, and that no write is repeated.
func TestExamine_Crash(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\nb 1\n")
	h.edit("a 2\nb 1\n")
	h.must(h.tracker.BeginWrite(h.examine()))
	h.restart()
	h.wantMerged("after a crash before the write", "a=2 b=1", "")

	h.edit("a 2\ntypo 1\n")
	h.startWrite(h.examine())
	h.restart()
	h.edit("a 2\nb 1\n")
	h.wantMerged("after a crash and a revert", "a=2 b=1", "")

	h.edit("a 3\nb 1\n")
	h.startWrite(h.examine())
	h.restart()
	h.put("a", "later")
	h.wantMerged("after a crash and a put", "a=later b=1", "")

	h.edit("a 3\nb 2\n")
	merge := h.examine()
	h.must(os.Rename(string(h.store), string(h.store)+".away"))
	if err := h.tracker.BeginWrite(merge); err == nil {
		t.Error("a version that cannot be stored would be written")
	}
	h.must(os.Rename(string(h.store)+".away", string(h.store)))
	h.wantMerged("once it can be stored", "a=later b=2", "")
}

// TestExamine_OwnWrite ensures that only the first version after the marker is no edit, and that its keys are reported.
func TestExamine_OwnWrite(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\n")
	h.file().BaseStamp.Changed -= int64(time.Minute) // The clock of the file system may not have advanced since.
	h.must(h.store.AnnounceOwnWrite("file"))
	h.edit("a 1\nholiday 1\n")
	h.wantMerged("after adopt's write", "a=1", "")
	h.wantLeftOut("after adopt's write", "holiday=1 (written_by_adopt)")
	h.edit("a 2\nholiday 1\n")
	h.wantMerged("after an edit", "a=2", "")
}

// TestExamine_Supplied ensures that a version which root has read is held with its keys, and only while the file still has it.
func TestExamine_Supplied(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\n")
	h.edit("a 1\nb 1\n")
	request := h.request()
	supplied, err := h.store.Supply(t.Context(), request.Reader, h.file().Original)
	h.must(err)
	request.ReadByRoot = supplied
	merge, err := h.tracker.Examine(t.Context(), h.file(), request)
	h.must(err)
	if held := h.file().Held; merge == nil || held == nil || held.Reason != api.HeldUnreadable || held.AddedCount != 1 {
		t.Fatalf("the hold is %+v", held)
	}

	request.ReadByRoot.Changed--
	h.tracker.Examine(t.Context(), h.file(), request)
	if held := h.file().Held; held != nil {
		t.Errorf("an outdated version was used: %+v", held)
	}
}

// TestExamine_Memory ensures that a version is held if it does not fit into the memory budget.
func TestExamine_Memory(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\n")
	var text strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&text, "user%d@example.com user%d@example.net\n", i, i)
	}
	h.edit("a 1\n" + text.String())
	h.memory = budget.New(budget.Config{Limit: 1, InUse: func() int64 { return 1 << 20 }})
	h.wantMerged("without memory", "a=1", api.HeldUnreadable)
	if err := h.file().cache.version.err; !errors.Is(err, budget.ErrExhausted) {
		t.Errorf("the error is %v", err)
	}
}

// TestTrack_EditDuringMigration ensures that an edit between the reading of a file and its record is merged.
func TestTrack_EditDuringMigration(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\n")
	file, _ := h.describe("hash", dict.TypeHash)
	file.ReadAt = time.Now().Add(-time.Minute)
	h.edit("a 1\nb 1\n")
	h.must(h.tracker.Track(file))
	h.wantMerged("after the record", "a=1 b=1", "")
}

// writeListWithoutBase replaces the list by one whose digest is that of the entries which had reached the table, and not that of a version.
func (h *host) writeListWithoutBase(reached *packed.Table, isReported bool) {
	file, _ := h.describe("hash", dict.TypeHash)
	original := Original{AdoptedFile: file, HadEditWarning: isReported}
	files, err := original.Locate()
	h.must(err)
	original.Stat = files.TextStamp.Stat
	original.markSeen(files)
	original.Digest = reached.Digest().String()
	h.must(h.store.writeVersion(versionPrefix+"file", reached.All()))
	data, err := json.Marshal([]Original{original})
	h.must(err)
	h.must(os.WriteFile(h.store.path(originalsFile), data, 0o600))
}

// TestUpgrade ensures that finding a base changes no entry, lists what had not been merged, and loses no edit that nobody had seen.
func TestUpgrade(t *testing.T) {
	for name, test := range map[string]struct {
		isReported        bool
		whileDown         string // a new text, if any
		want, wantLeftOut string
	}{
		"conflict":        {isReported: true, want: "a=put b=1", wantLeftOut: "a=file (upgrade), dormant=1 (upgrade)"},
		"refused version": {isReported: true, whileDown: "a 1\n", want: "a=put b=1", wantLeftOut: "b= (upgrade)"},
		"unseen edit":     {whileDown: "a file\nb 2\ndormant 1\n", want: "a=put b=2", wantLeftOut: "a=file (upgrade), dormant=1 (upgrade)"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newMigratedHost(t, "hash", "a 1\nb 1\n")
			reached := h.table("file").Permanent()
			h.put("a", "put")
			h.edit("a file\nb 1\ndormant 1\n")
			h.writeListWithoutBase(reached, test.isReported)
			if test.whileDown != "" {
				h.edit(test.whileDown)
			}
			h.restart()
			h.wantMerged("after the upgrade", test.want, "")
			h.wantLeftOut("after the upgrade", test.wantLeftOut)
		})
	}
}

// TestDiscover ensures that a relay which has lost its store merges only the edits from then on.
func TestDiscover(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\nb 1\n")
	h.write("", fsm.WayCommand, new(packed.Table))
	h.store = Store(t.TempDir())
	h.restart()
	h.tracker.Discover("file", dict.Name{Type: "hash", Map: h.path})
	h.tracker.SetOriginal("file", dict.Name{Type: "hash", Map: h.path})
	h.wantMerged("after the discovery", "", "")
	h.wantLeftOut("after the discovery", "")
	h.edit("a 1\nb 2\n")
	h.wantMerged("after an edit", "b=2", "")
}

// TestExamine_MarksHeldVersionSeen ensures that the previous release, which merges any version that is not on record, finds a held one there.
func TestExamine_MarksHeldVersionSeen(t *testing.T) {
	h := newMigratedHost(t, "hash", "a 1\nb 1\nc 1\n")
	h.edit("new 1\n")
	h.wantMerged("after the edit", "a=1 b=1 c=1", api.HeldLostMost)
	data, err := h.store.read(originalsFile)
	h.must(err)
	files, err := h.file().Locate()
	h.must(err)
	want := fmt.Sprintf(`"database":{"size":%d,"modified":%d}},"digest":%q}`, files.VersionStamp.Size, files.VersionStamp.Modified, h.file().Digest)
	if !strings.Contains(string(data), `"last_merge":{"stats":`) || !strings.Contains(string(data), want) {
		t.Errorf("the list lacks %s: %s", want, data)
	}
}
