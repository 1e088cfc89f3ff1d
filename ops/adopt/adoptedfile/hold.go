package adoptedfile

// A version that the agent must not merge unattended is held: nothing of it is written until its cause has gone, or an operator decides.
// This file lists the reasons that the agent finds before it asks the cluster, each with its words for the operator.

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"postraft/dict/base/plural"
	"postraft/dict/budget"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// A Hold is the reason for which a version is not merged.
type Hold struct {
	Reason api.HoldReason
	Cause  string // completes the sentence "The edit is held, because ..."
	Remedy string // a clause that says how to remove the cause; may be empty

	needsRoot bool // root could read the version
}

func (h *Hold) Error() string { return h.Cause }

const remedyForAccess = "let the agent's user read the file, unless it contains passwords"

// findHold returns the first reason to hold a merge, or nil.
func (e *examination) findHold(merge *Merge) *Hold {
	f := e.file
	switch {
	case e.isReadByRoot():
		return &Hold{Reason: api.HeldUnreadable, Cause: "the agent may not read " + f.Path, Remedy: remedyForAccess}
	case !f.isMigrated:
		cause := "no record of a migration says that Postfix on this relay uses the table"
		return &Hold{Reason: api.HeldNoBase, Cause: cause, Remedy: "finish the migration"}
	case !merge.hasBase:
		return &Hold{Reason: api.HeldNoBase, Cause: "the agent has lost the previous version of the file, and cannot tell what was edited"}
	}

	// Whoever may write the file could otherwise change the table on all relays.
	if err := e.tracker.CheckWriters(f.Path, e.files.VersionPath); err != nil {
		remedy := "let only root write the file and its directory (if another user must write it, merge this edit with --force, " +
			"and then publish the file with adopt's option --watch " + f.Table + ")"
		return &Hold{Reason: api.HeldOtherWriters, Cause: err.Error(), Remedy: remedy}
	}
	return e.findAccident(merge)
}

// findAccident returns the hold for a version whose entries suggest an accident, or nil.
func (e *examination) findAccident(merge *Merge) *Hold {
	f := e.file
	awaited := filemerge.AwaitedRelays(f.Digest, merge.Digest(), f.Trail, e.request.OtherTrails)
	hold := &Hold{Reason: merge.result.Hold(filemerge.Evidence{ReadText: e.readText, AwaitedRelays: awaited})}
	switch hold.Reason {
	case api.HeldUnordered:
		rules := plural.Count(len(merge.result.Unordered), "rule", "rules")
		hold.Cause = fmt.Sprintf("others have changed the table too, and the place of %s is in doubt", rules)
		hold.Remedy = "copy the table's rules into the file, in the right order; to see them, run: postraft table export " + f.Table
	case api.HeldLostMost:
		hold.Cause = "the file has lost more than half of its entries"
		hold.Remedy = "restore the file if that is an accident"
	case api.HeldTextHasKeys:
		hold.Cause = "its indexed file has lost several keys, and no readable text lacks them too"
		if f.Layout() == TextAndIndexed {
			hold.Remedy = fmt.Sprintf(`make the text right, and run "%s"`, e.buildCommand())
		}
	case api.HeldRevert:
		relays := strings.Join(awaited, " and ")
		hold.Cause = fmt.Sprintf("the file has returned to an earlier version, and that of %s has not", relays)
		hold.Remedy = fmt.Sprintf("copy the file to %s, or restore the newer file here", relays)
	case "":
		return nil
	}
	return hold
}

// holdUnreadable returns the hold for a version that the agent has failed to read.
func holdUnreadable(err error) *Hold {
	hold := &Hold{Reason: api.HeldUnreadable, Cause: "the agent cannot read it: " + err.Error()}
	switch {
	case errors.Is(err, fs.ErrPermission):
		hold.Remedy = remedyForAccess
		hold.needsRoot = true
	case errors.Is(err, errNotAliases):
		hold.Remedy = "run newaliases"
	case errors.Is(err, budget.ErrExhausted):
		hold.Remedy = "raise the agent's max_memory"
	default:
		hold.Remedy = "correct the file"
	}
	return hold
}

// HoldUnstored returns the hold for a version that the agent has failed to store.
func HoldUnstored(err error) *Hold {
	return &Hold{Reason: api.HeldRefused, Cause: "the agent cannot store it: " + err.Error(), Remedy: "free some disk space in the agent's data directory"}
}

// HoldWithoutTable takes the place of Examine if the raft table is missing. It holds any new version.
func (f *TrackedFile) HoldWithoutTable() {
	f.Status = Status{}
	files, err := f.Locate()
	if err == nil && f.HasNewVersion(files) && !f.IsUpgradedToBase(files) {
		f.holdWithoutEntries(&Hold{Reason: api.HeldRefused, Cause: "its table does not exist"})
	}
}

// holdWithoutEntries is Merge.Hold for a version whose entries are unknown. Any key may be among them.
func (f *TrackedFile) holdWithoutEntries(hold *Hold) {
	f.Held = &api.HeldVersion{Reason: hold.Reason, Cause: hold.Cause, Remedy: hold.Remedy}
	f.HeldHasNewKeys = true
	f.NeedsRoot = hold.needsRoot
}

// endHold is called when a version is no longer held.
func (f *TrackedFile) endHold() {
	f.Held = nil
	f.HeldHasNewKeys = false
}
