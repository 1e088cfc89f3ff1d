package check

// A change of a raft table can harm mail through a table that has stayed on the relay: a catch-all in /etc/postfix/virtual takes the mail
// of a new mailbox. Lookups alone do not show which entry is to blame, so this file fetches the text of such tables for Site.ReviewFully.

import (
	"context"
	"errors"
	"strings"

	"postraft/dict"
)

// addLocalExposure adds what the catch-alls in local tables do to the addresses of a change. A change "exposes" an address
// by bringing it within reach of an existing entry, as the new mailbox ann@example.com is to the alias @example.com; see standing.go.
//
// The review has already judged the catch-alls in raft tables. This function loads only the local tables that may have such a key, and
// repeats that step with them.
func (s *Site) addLocalExposure(ctx context.Context, change Change, found *findings) {
	if len(found.exposingKeys) == 0 {
		return
	}
	loaded := s.loadLocalTables(func(inst *instance, u use) bool {
		return actsOnRecipients([]use{u}) && inst.mayHaveKey(u.Table, found.exposingKeys)
	})
	if len(loaded) == 0 {
		return
	}
	whole := s.withFiles(loaded)
	exposed := newFindings(whole, maxChangeProblems)
	for _, inst := range whole.instances {
		c := newChecker(ctx, inst, exposed, inst.addFilesTo(change.Before), inst.addFilesTo(change.After))
		for table, entries := range change.Entries {
			for changed := range entries {
				c.noteExposure(entryOf(table, changed), c.uses[table])
			}
		}
		c.reviewExposure()
	}
	for _, problem := range exposed.report.Problems.Faults() {
		found.adopt(problem, "")
	}
}

// loadLocalTables loads the local tables that have a wanted use. Each instance gets its own, because one path can have different
// content on two relays. A table whose text the relay does not hand out is still queried key by key.
func (s *Site) loadLocalTables(isWanted func(*instance, use) bool) instanceFiles {
	byInstance := instanceFiles{}
	for _, inst := range s.instances {
		// Problems quote entries, so this copy of the instance reads only files that are no secret.
		publicOnly := *inst
		publicOnly.ReadSource = inst.readPublicSource
		loaded := newFiles()
		for _, u := range inst.localUses() {
			isLoaded := loaded.byTable[dict.TrimProxy(u.Table)] != nil
			if !isLoaded && isWanted(inst, u) {
				loaded.load(&publicOnly, u)
			}
		}
		if len(loaded.byTable) > 0 {
			byInstance[inst] = loaded.byTable
		}
	}
	return byInstance
}

// readPublicSource returns the text of a local table, if every user of the relay may read it.
func (i *instance) readPublicSource(table string) (Source, error) {
	if i.Tracer.ReadFile == nil {
		return Source{}, errors.ErrUnsupported
	}
	_, path, _ := strings.Cut(dict.TrimProxy(table), ":")
	text, err := i.Tracer.ReadFile(path)
	return Source{Path: path, Text: text}, err
}

// mayHaveKey reports whether a local table could match one of some keys. That is much faster than loading it.
func (i *instance) mayHaveKey(table string, keys map[string]bool) bool {
	if typ, _, _ := strings.Cut(dict.TrimProxy(table), ":"); dict.IsPattern(typ) {
		return true
	}
	source, err := i.readPublicSource(table)
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(source.Text)) {
		if end := strings.IndexAny(line, dict.Blanks); end > 0 && keys[strings.ToLower(line[:end])] {
			return true
		}
	}
	return false
}
