package importer

// This file updates the .cf copy of a source or of a fallback copy after an edit of the original:
//
//	original   /etc/postfix/alias.cf            Postfix's file, in which the operator may change a password or a query
//	.cf copy   /etc/postfix/alias.cf.postraft   the agent's file
//
// The agent normally notices an edit by itself. But it depends on the .cf copy if it cannot see the original, or has lost its data directory.
// So each repeated migration takes these steps:
//
//  1. findSourceUpdates and findFallbackUpdates collect the updates in OriginalEdits, which the operator sees as a preview.
//  2. testUpdates tries the new settings on the server.
//  3. updateCFCopies writes the updates that have passed.
//
// Invariant: a .cf copy that is in use gets settings from its original only if they have just worked. If the settings change which entries a
// source selects, the source must also give the same answers as Postfix gets from the original.

import (
	"context"
	"fmt"
	"os"
	"strings"

	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/sourcesync"
)

// A cfCopyState compares a .cf copy with its original.
type cfCopyState int

const (
	cfCopyCurrent  cfCopyState = iota // the original has not been rewritten since the .cf copy was made
	cfCopyOutdated                    // the original has been rewritten, or one of the files is unusable
	cfCopyMissing                     // the .cf copy does not exist
)

// A cfCopyUpdate is the pending update of one .cf copy.
type cfCopyUpdate struct {
	raftTable string           // the raft table that the agent fills with these settings
	cfCopy    source.Duplicate // the paths of the .cf copy and of its original
	state     cfCopyState

	updated         source.Source // its Text is the new content of the .cf copy
	changedSettings []string      // such as "password"; empty if the original was rewritten with the same values
	err             error         // why the update is refused
}

// newCFCopyUpdate derives the new content of a .cf copy from its original. It writes no file.
func newCFCopyUpdate(raftTable string, current source.Source) cfCopyUpdate {
	cfCopy, _ := current.Duplicate() // Each source that a migration has set up has a .cf copy.
	isMissing := fsutil.IsMissing(cfCopy.Path)
	updated, changedSettings, err := cfCopy.Update()

	state := cfCopyOutdated
	switch {
	case err == nil && updated.Text == "": // Update returns no text if there is nothing to write.
		state = cfCopyCurrent
	case isMissing:
		state = cfCopyMissing
	}
	return cfCopyUpdate{
		raftTable:       raftTable,
		cfCopy:          cfCopy,
		state:           state,
		updated:         updated,
		changedSettings: changedSettings,
		err:             err,
	}
}

// needsTest reports whether an update takes settings from the original. The test is needed even if no setting differs from the .cf copy,
// because the running agent may have applied an edit that was undone since.
func (u cfCopyUpdate) needsTest() bool {
	return u.err == nil && u.state != cfCopyCurrent
}

// findSourceUpdates adds an update for each source whose .cf copy is missing or outdated.
func (o *OriginalEdits) findSourceUpdates(p *plan.Plan) {
	for _, file := range p.ActiveCFCopies() {
		u := newCFCopyUpdate(file.RaftTable, file.Source())
		switch {
		case u.state == cfCopyMissing && u.err != nil:
			// The agent normally still has the settings, so this must not make every later run fail.
			o.warnf("%s is missing, and cannot be restored: %v", u.cfCopy.Path, u.err)
		case u.state != cfCopyCurrent:
			o.addUpdate(u, "the source of "+u.raftTable)
		}
	}
}

// findFallbackUpdates adds an update for each existing fallback copy whose .cf copy differs from the text in the plan.
func (o *OriginalEdits) findFallbackUpdates(p *plan.Plan) {
	for _, t := range p.Tables {
		hasPlannedText := t.Fallback != nil && t.Fallback.Source.Text != "" // The plan has no text if the original is unusable.
		if !hasPlannedText || !p.HasRecordedFallback(t) {
			continue
		}
		u := newCFCopyUpdate(t.Fallback.RaftTable, t.Fallback.Source)
		// The plan has derived the same text, but may have added the setting secret_values, which needs no test: it cannot make a query fail.
		u.updated = t.Fallback.Source
		if present, _ := os.ReadFile(u.cfCopy.Path); string(present) != u.updated.Text {
			o.addUpdate(u, "its fallback copy")
		}
	}
}

// addUpdate queues an update, and describes it for the preview. target says what the settings are for, such as "the source of virtual".
func (o *OriginalEdits) addUpdate(u cfCopyUpdate, target string) {
	o.cfCopyUpdates = append(o.cfCopyUpdates, u)
	o.Descriptions = append(o.Descriptions, fmt.Sprintf("%s to %s: %s", u.cfCopy.Original.Map, target, u.summary()))
}

func (u cfCopyUpdate) summary() string {
	switch {
	case u.err != nil:
		return fmt.Sprintf("not possible: %v", u.err)
	case u.state == cfCopyMissing:
		return fmt.Sprintf("all settings, because %s is missing", u.cfCopy.Path)
	case len(u.changedSettings) == 0:
		return "it was rewritten, but needs no new setting"
	default:
		return strings.Join(u.changedSettings, ", ")
	}
}

// updateCFCopies replaces the .cf copies whose new settings work. A refused update does not prevent the others.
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
		if u.needsTest() {
			tested = append(tested, u)
			candidates = append(candidates, u.updated)
		}
	}
	tester := dbsettings.Tester{Find: sourcesync.PostmapFinder(o.postfix)}
	for i, err := range tester.Test(ctx, candidates) {
		u := tested[i]
		u.err = err
		isWorkingSource := err == nil && !u.updated.IsFallback()
		if isWorkingSource && !u.selectsSameEntries() {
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
