package importer

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"

	"postraft/dict/safefile"
	"postraft/dict/source"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/internal/feature/database/dbsettings"
	"postraft/ops/internal/fsutil"
	"postraft/ops/sourcesync"
)

// The agent reads an SQL or LDAP table with its own copy of Postfix's .cf file, such as alias.cf.postraft for alias.cf. This file writes
// those .cf copies.
//
// The agent follows later edits of those originals by itself. A repeated migration still updates the .cf copies, and restores lost ones,
// because an agent that cannot see an original, or that has lost its data directory, depends on them.
//
// Invariant: a .cf copy that is in use gets new settings only if they have just worked. If they make a source select other entries than
// before, they must also give the answers that Postfix gets from the original.

// WriteCFCopies writes the .cf copies for new sources. The group of the agent's runDir can read them.
func WriteCFCopies(p *plan.Plan, runDir string) error {
	for _, t := range p.Verified() {
		if t.Source == nil || t.Source.CFCopyText == "" {
			continue
		}
		t.HasNewCFCopy = fsutil.IsMissing(t.Source.File)
		if err := writeCFCopy(t.Source.File, t.Source.CFCopyText, runDir); err != nil {
			return fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
	}
	return nil
}

// WriteFallbackFiles writes the .cf copies for new fallback copies. It returns the paths that did not exist, even after an error.
func WriteFallbackFiles(p *plan.Plan, runDir string) (created []string, err error) {
	for _, t := range p.Tables {
		if t.Fallback == nil || p.HasRecordedFallback(t) {
			continue
		}
		path := t.Fallback.Source.FallbackFile()
		isNew := fsutil.IsMissing(path)
		if err := writeCFCopy(path, t.Fallback.Source.Text, runDir); err != nil {
			return created, fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
		if isNew {
			created = append(created, path)
		}
	}
	return created, nil
}

// writeCFCopy replaces a file atomically, because the agent reads it every second. It contains a password, so only its owner and the
// group of runDir can read it at any time.
func writeCFCopy(path, text, runDir string) error {
	info, err := os.Stat(runDir)
	if err != nil {
		return err
	}
	return safefile.Write(path, []byte(text), safefile.Options{
		IfExists: safefile.Overwrite,
		Mode:     0o640,
		Owner:    &safefile.Owner{UID: os.Geteuid(), GID: int(info.Sys().(*syscall.Stat_t).Gid)},
	})
}

// A cfCopyUpdate is the pending update of one .cf copy.
type cfCopyUpdate struct {
	raftTable string
	cfCopy    source.Duplicate
	isLost    bool

	// rereadsOriginal says that the update takes settings from the original, because the .cf copy is lost or older. Such an update is
	// tested even if no setting differs from the .cf copy: the agent may have followed an edit that was undone since.
	rereadsOriginal bool

	updated source.Source // its Text is what the .cf copy gets
	edited  []string      // the names of the settings that change; none if the original was rewritten with the same values
	err     error         // why the update is not made
}

// newCFCopyUpdate derives the new version of a source's .cf copy from its original, in memory.
func newCFCopyUpdate(raftTable string, from source.Source) cfCopyUpdate {
	d, _ := from.Duplicate() // Each source of a migration has one.
	u := cfCopyUpdate{raftTable: raftTable, cfCopy: d, isLost: fsutil.IsMissing(d.Path)}
	u.updated, u.edited, u.err = d.Update()
	u.rereadsOriginal = u.updated.Text != "" // Update returns no text for a .cf copy that is up to date, or after an error.
	return u
}

// findSourceUpdates adds an update for each source whose .cf copy is lost, or older than its original.
func (o *OriginalEdits) findSourceUpdates(p *plan.Plan) {
	for _, file := range p.ActiveCFCopies() {
		u := newCFCopyUpdate(file.RaftTable, file.Source())
		switch {
		case u.isLost && u.err != nil:
			// The agent normally still has the settings, so this must not make every later run fail.
			o.Warnings = append(o.Warnings, fmt.Sprintf("%s is missing, and cannot be restored: %v", u.cfCopy.Path, u.err))
		case u.err != nil || u.rereadsOriginal:
			o.addUpdate(u, "the source of "+u.raftTable)
		}
	}
}

// findFallbackUpdates adds an update for each existing fallback copy whose .cf copy differs from the text that the plan has for it.
func (o *OriginalEdits) findFallbackUpdates(p *plan.Plan) {
	for _, t := range p.Tables {
		hasPlannedText := t.Fallback != nil && t.Fallback.Source.Text != "" // A copy whose original is unusable keeps its settings.
		if !hasPlannedText || !p.HasRecordedFallback(t) {
			continue
		}
		u := newCFCopyUpdate(t.Fallback.RaftTable, t.Fallback.Source)
		// The plan has derived the same text, but may have added secret_values. That setting cannot make a query fail, so it needs no test.
		u.updated = t.Fallback.Source
		if present, _ := os.ReadFile(u.cfCopy.Path); string(present) != u.updated.Text {
			o.addUpdate(u, "its fallback copy")
		}
	}
}

func (o *OriginalEdits) addUpdate(u cfCopyUpdate, target string) {
	o.cfCopyUpdates = append(o.cfCopyUpdates, u)
	o.Descriptions = append(o.Descriptions, fmt.Sprintf("%s to %s: %s", u.cfCopy.Original.Map, target, u.summary()))
}

func (u cfCopyUpdate) summary() string {
	switch {
	case u.err != nil:
		return fmt.Sprintf("not possible: %v", u.err)
	case u.isLost:
		return fmt.Sprintf("all settings, because %s is missing", u.cfCopy.Path)
	case len(u.edited) == 0:
		return "it was rewritten, but needs no new setting"
	default:
		return strings.Join(u.edited, ", ")
	}
}

// updateCFCopies replaces the .cf copies whose new settings work. One that fails does not hold up the others.
func (o *OriginalEdits) updateCFCopies(ctx context.Context, report func(step string)) error {
	for _, u := range o.cfCopyUpdates {
		report("carry over the edit of " + u.cfCopy.Original.Map)
	}
	o.testUpdates(ctx)

	var failures []string
	for _, u := range o.cfCopyUpdates {
		err := u.err
		if err == nil {
			err = writeCFCopy(u.cfCopy.Path, u.updated.Text, o.runDir)
		}
		if err != nil {
			failures = append(failures, fmt.Sprintf("the edit of %s was not taken over: %v", u.cfCopy.Original.Map, err))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return api.Errorf(api.Config, "%s", strings.Join(failures, "; ")).
		Advise("the agent keeps its previous settings; fix the cause, and repeat the command")
}

// testUpdates sets the error of each update whose settings do not work.
func (o *OriginalEdits) testUpdates(ctx context.Context) {
	var tested []*cfCopyUpdate
	var candidates []source.Source
	for i := range o.cfCopyUpdates {
		u := &o.cfCopyUpdates[i]
		if u.rereadsOriginal {
			tested = append(tested, u)
			candidates = append(candidates, u.updated)
		}
	}
	tester := dbsettings.Tester{Find: sourcesync.PostmapFinder(o.postfix)}
	for i, err := range tester.Test(ctx, candidates) {
		u := tested[i]
		u.err = err
		if err == nil && !u.updated.IsFallback() && !u.selectsSameEntries() {
			u.err = o.compareWithPostfix(ctx, u)
		}
	}
}

// selectsSameEntries reports whether an update is known to change only the connection settings, such as the address or the password.
func (u cfCopyUpdate) selectsSameEntries() bool {
	before, errBefore := u.cfCopy.Source(nil).Definition(u.raftTable)
	after, errAfter := u.updated.Definition(u.raftTable)
	return errBefore == nil && errAfter == nil && before == after
}

// compareWithPostfix returns an error unless the updated source gives the answers of the original.
func (o *OriginalEdits) compareWithPostfix(ctx context.Context, u *cfCopyUpdate) error {
	// verify.Server derives the same settings from the original.
	check, err := verify.Server(ctx, o.postfix, u.cfCopy.Original.String(), nil)
	if err != nil {
		return err
	}
	if check.Differ > 0 {
		return fmt.Errorf("compared with Postfix, %s", check.Failure())
	}
	return nil
}
