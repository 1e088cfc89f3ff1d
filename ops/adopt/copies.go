package adopt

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
	"postraft/ops/api"
	"postraft/ops/sourcesync"
)

// A panel may rewrite Postfix's file for an SQL or LDAP table long after the migration, with a new password or query. The agent reads a
// copy of that file (see source.Copy), so a repeated migration takes such an edit over.
//
// Invariant: a copy is replaced only by one that has just worked. It must read the server, and if it selects other entries than before, it
// must also give the answers that Postfix gets from the original.

// A copyUpdate is the new version of one copy.
type copyUpdate struct {
	sourceCopy
	original dict.Name
	updated  source.Source
	edited   []string // the names of the settings; none if the original was only rewritten
	err      error    // why there is no new version
}

// addCopyUpdates adds the copies whose originals have been written since.
func (p *Plan) addCopyUpdates(steps *Steps) {
	for _, c := range p.sourceCopies(p.record.Active(), p.recordedAliases()) {
		u := copyUpdate{sourceCopy: c, original: dict.Name{Type: c.name.Type, Map: strings.TrimSuffix(c.name.Map, source.CopySuffix)}}
		u.updated, u.edited, u.err = source.Copy{Kind: u.original.Type, Original: u.original.Map}.Update()
		if u.err != nil || u.updated.Text != "" {
			steps.copyUpdates = append(steps.copyUpdates, u)
			steps.FileEdits = append(steps.FileEdits, fmt.Sprintf("%s to the source of %s: %s", u.original.Map, u.raft, u.summary()))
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
func (r *Relay) updateCopies(ctx context.Context, updates []copyUpdate) error {
	var failures []string
	for _, u := range updates {
		r.config.OnStage("carry over the edit of " + u.original.Map)
		if err := r.updateCopy(ctx, u); err != nil {
			failures = append(failures, fmt.Sprintf("the edit of %s was not taken over: %v", u.original.Map, err))
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return api.Errorf(api.Config, "%s", strings.Join(failures, "; ")).
		Advise("the source keeps its previous settings; fix the cause, and repeat the command")
}

func (r *Relay) updateCopy(ctx context.Context, u copyUpdate) error {
	if u.err != nil {
		return u.err
	}
	if err := r.testCopy(ctx, u); err != nil {
		return err
	}
	info, err := os.Stat(u.name.Map)
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return writeCopy(u.name.Map, u.updated.Text, int(owner.Uid), int(owner.Gid))
}

// testCopy returns an error unless the new version of a copy works.
func (r *Relay) testCopy(ctx context.Context, u copyUpdate) error {
	if len(u.edited) == 0 {
		return nil
	}
	if u.selectsSameEntries() {
		_, err := u.updated.Read(ctx, dict.TypeHash, new(atomic.Int64), sourcesync.PostmapFinder(r.postfix))
		return err
	}
	check, err := CheckSource(ctx, r.postfix, u.original.String(), nil)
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
	before, errBefore := onDisk.Definition(u.raft)
	after, errAfter := u.updated.Definition(u.raft)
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
