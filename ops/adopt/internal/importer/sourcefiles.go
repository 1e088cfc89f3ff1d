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

// A panel may rewrite Postfix's file for an SQL or LDAP table long after the migration, with a new password or query. The agent reads a
// copy of that file (see source.Copy), so a repeated migration takes such an edit over.
//
// Invariant: a copy is replaced only by one that has just worked. It must read the server, and if it selects other entries than before, it
// must also give the answers that Postfix gets from the original.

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

// A copyUpdate is the new version of one copy.
type copyUpdate struct {
	plan.SourceFile
	original dict.Name
	updated  source.Source
	edited   []string // the names of the settings; none if the original was only rewritten
	err      error    // why there is no new version
}

// findCopyUpdates adds the copies whose originals have been written since.
func (o *OriginalEdits) findCopyUpdates(p *plan.Plan) {
	for _, c := range p.ActiveSourceFiles() {
		u := copyUpdate{SourceFile: c, original: dict.Name{Type: c.Name.Type, Map: strings.TrimSuffix(c.Name.Map, source.CopySuffix)}}
		u.updated, u.edited, u.err = source.Copy{Kind: u.original.Type, Original: u.original.Map}.Update()
		if u.err != nil || u.updated.Text != "" {
			o.copies = append(o.copies, u)
			o.Descriptions = append(o.Descriptions, fmt.Sprintf("%s to the source of %s: %s", u.original.Map, u.RaftTable, u.summary()))
		}
	}
}

func (u copyUpdate) summary() string {
	switch {
	case u.err != nil:
		return fmt.Sprintf("not possible: %v", u.err)
	case len(u.edited) == 0:
		return "it was rewritten, but needs no new setting"
	default:
		return strings.Join(u.edited, ", ")
	}
}

// updateCopies replaces the copies. One that fails does not hold up the others.
func (o *OriginalEdits) updateCopies(ctx context.Context, report func(step string)) error {
	var failures []string
	for _, u := range o.copies {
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

func (o *OriginalEdits) updateCopy(ctx context.Context, u copyUpdate) error {
	if u.err != nil {
		return u.err
	}
	if err := o.testCopy(ctx, u); err != nil {
		return err
	}
	info, err := os.Stat(u.Name.Map)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return writeCopy(u.Name.Map, u.updated.Text, int(owner.Uid), int(owner.Gid))
}

// testCopy returns an error unless the new version of a copy works.
func (o *OriginalEdits) testCopy(ctx context.Context, u copyUpdate) error {
	if len(u.edited) == 0 {
		return nil
	}
	if u.selectsSameEntries() {
		_, err := u.updated.Read(ctx, dict.TypeHash, new(atomic.Int64), sourcesync.PostmapFinder(o.postfix))
		return err
	}
	check, err := verify.Server(ctx, o.postfix, u.original.String(), nil)
	if err != nil {
		return err
	}
	if check.Differ > 0 {
		return fmt.Errorf("compared with Postfix, %s", check.Failure())
	}
	return nil
}

// selectsSameEntries reports whether the edit is known to concern only the way to the server, such as its address or password.
func (u copyUpdate) selectsSameEntries() bool {
	onDisk := u.updated
	onDisk.Text = ""
	before, errBefore := onDisk.Definition(u.RaftTable)
	after, errAfter := u.updated.Definition(u.RaftTable)
	return errBefore == nil && errAfter == nil && before == after
}

// writeCopy replaces a file with a password atomically, because the agent reads it every second. Only its owner and group can ever read it.
func writeCopy(path, text string, uid, gid int) error {
	return safefile.Write(path, []byte(text), safefile.Options{
		IfExists: safefile.Overwrite,
		Mode:     0o640,
		Owner:    &safefile.Owner{UID: uid, GID: gid},
	})
}
