package importer

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"postraft/dict"
	"postraft/dict/safefile"
	"postraft/dict/source"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/sourcesync"
)

// This file writes the agent's copies of Postfix's files for SQL and LDAP tables:
//
//	the original   /etc/postfix/virtual.cf            has the server's address and password, and a query for one key
//	the copy       /etc/postfix/virtual.cf.postraft   has the same, and a query for all entries
//
// A hosting panel may rewrite the original long after the migration, with a new password or query. A repeated migration then updates
// the copy.
//
// Invariant: a copy gets new settings only if they have just worked. They must read the server, and if they select other entries than
// before, they must also give the answers that Postfix gets from the original.

// WriteCopies writes the missing or outdated copies of files for SQL and LDAP servers. The group of the agent's runDir can read them.
func WriteCopies(p *plan.Plan, runDir string) error {
	info, err := os.Stat(runDir)
	if err != nil {
		return err
	}
	group := int(info.Sys().(*syscall.Stat_t).Gid)

	for _, t := range p.Verified() {
		if t.Source == nil || t.Source.CopyText == "" {
			continue
		}
		if err := writeCopy(t.Source.File, t.Source.CopyText, os.Geteuid(), group); err != nil {
			return fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
	}
	return nil
}

// A copyUpdate is the pending update of one copy.
type copyUpdate struct {
	raftTable string
	original  dict.Name
	copyPath  string

	newCopy        source.Source // its Text is what copyPath gets
	editedSettings []string      // the names of those that change; none if the original was rewritten with the same values
	err            error         // why newCopy could not be derived
}

// findCopyUpdates adds an update for each copy whose original has been written since it was copied.
func (o *OriginalEdits) findCopyUpdates(p *plan.Plan) {
	for _, file := range p.ActiveSourceFiles() {
		u := newCopyUpdate(file)
		isUpToDate := u.err == nil && u.newCopy.Text == ""
		if !isUpToDate {
			o.copyUpdates = append(o.copyUpdates, u)
			o.Descriptions = append(o.Descriptions, fmt.Sprintf("%s to the source of %s: %s", u.original.Map, u.raftTable, u.summary()))
		}
	}
}

// newCopyUpdate derives the new version of a copy from its original, in memory.
func newCopyUpdate(file plan.SourceFile) copyUpdate {
	u := copyUpdate{
		raftTable: file.RaftTable,
		original:  dict.Name{Type: file.Name.Type, Map: strings.TrimSuffix(file.Name.Map, source.CopySuffix)},
		copyPath:  file.Name.Map,
	}
	u.newCopy, u.editedSettings, u.err = source.Copy{Kind: u.original.Type, Original: u.original.Map}.Update()
	return u
}

func (u copyUpdate) summary() string {
	switch {
	case u.err != nil:
		return fmt.Sprintf("not possible: %v", u.err)
	case len(u.editedSettings) == 0:
		return "it was rewritten, but needs no new setting"
	default:
		return strings.Join(u.editedSettings, ", ")
	}
}

// updateCopies replaces the copies. One that fails does not hold up the others.
func (o *OriginalEdits) updateCopies(ctx context.Context, report func(step string)) error {
	var failures []string
	for _, u := range o.copyUpdates {
		report("carry over the edit of " + u.original.Map)
		if err := o.updateCopy(ctx, u); err != nil {
			failures = append(failures, fmt.Sprintf("the edit of %s was not taken over: %v", u.original.Map, err))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return api.Errorf(api.Config, "%s", strings.Join(failures, "; ")).
		Advise("the source keeps its previous settings; fix the cause, and repeat the command")
}

// updateCopy tests the new version of a copy, and writes it with the owner of the old one.
func (o *OriginalEdits) updateCopy(ctx context.Context, u copyUpdate) error {
	if u.err != nil {
		return u.err
	}
	if err := o.testCopy(ctx, u); err != nil {
		return err
	}
	info, err := os.Stat(u.copyPath)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return writeCopy(u.copyPath, u.newCopy.Text, int(owner.Uid), int(owner.Gid))
}

// testCopy returns an error unless the new version of a copy works.
func (o *OriginalEdits) testCopy(ctx context.Context, u copyUpdate) error {
	if len(u.editedSettings) == 0 {
		return nil
	}
	if u.selectsSameEntries() {
		_, err := u.newCopy.Read(ctx, dict.TypeHash, new(atomic.Int64), sourcesync.PostmapFinder(o.postfix))
		return err
	}

	// verify.Server takes the original, derives the same new copy from it, and compares the answers of the two.
	check, err := verify.Server(ctx, o.postfix, u.original.String(), nil)
	if err != nil {
		return err
	}
	if check.Differ > 0 {
		return fmt.Errorf("compared with Postfix, %s", check.Failure())
	}
	return nil
}

// selectsSameEntries reports whether the edit is known to change only the connection settings, such as the address or the password.
func (u copyUpdate) selectsSameEntries() bool {
	oldCopy := u.newCopy
	oldCopy.Text = "" // A source without a text reads its file.
	before, errBefore := oldCopy.Definition(u.raftTable)
	after, errAfter := u.newCopy.Definition(u.raftTable)
	return errBefore == nil && errAfter == nil && before == after
}

// writeCopy replaces a copy atomically, because the agent reads it every second. It contains a password, so only its owner and group
// can read it at any time.
func writeCopy(path, text string, uid, gid int) error {
	return safefile.Write(path, []byte(text), safefile.Options{
		IfExists: safefile.Overwrite,
		Mode:     0o640,
		Owner:    &safefile.Owner{UID: uid, GID: gid},
	})
}
