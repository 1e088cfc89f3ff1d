package check

// A change of a raft table can harm mail through a table that has stayed on the relay: a catch-all in /etc/postfix/virtual takes the mail
// of a new mailbox. Lookups alone do not show which entry is to blame, so this file fetches the text of such tables for ReviewFully.

import (
	"context"
	"errors"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
)

// addLocalExposure reports what the catch-alls in local tables do to the addresses of a change. For example, a change that adds the
// mailbox ann@example.com exposes it to an existing alias for @example.com, which takes its mail.
//
// The review has already judged the catch-alls in raft tables, and has recorded the keys that it looked for in found.ExposingKeys. This
// function loads only the local tables that may have one of those keys, and repeats that step with them.
func addLocalExposure(ctx context.Context, site *model.Site, change Change, found *findings.Collector) {
	if len(found.ExposingKeys) == 0 {
		return
	}
	loaded := loadLocalTables(site, func(inst *model.Instance, u model.Use) bool {
		return model.Uses{u}.ActsOnRecipients() && mayHaveKey(inst, u.Table, found.ExposingKeys)
	})
	if len(loaded) == 0 {
		return
	}
	siteWithFiles := site.WithFiles(loaded)
	exposed := findings.NewCollector(siteWithFiles, maxChangeProblems)
	for _, inst := range siteWithFiles.Instances {
		c := newChecker(pass.New(ctx, inst, exposed, inst.AddFilesTo(change.Before), inst.AddFilesTo(change.After)))
		for table, entries := range change.Entries {
			for changed := range entries {
				c.effects.NoteExposure(model.EntryOf(table, changed), c.Uses[table])
			}
		}
		c.effects.ReviewExposure()
	}
	// What this repetition could not check is left out, because the review has made its own statement about that.
	for _, problem := range exposed.Report.Problems.Faults() {
		found.AddUnredacted(problem, "")
	}
}

// loadLocalTables loads the local tables that have a wanted use. Each instance gets its own, because one path can have different
// content on two relays. A table whose text the relay does not hand out is still queried key by key.
func loadLocalTables(site *model.Site, isWanted func(*model.Instance, model.Use) bool) model.InstanceFiles {
	byInstance := model.InstanceFiles{}
	for _, inst := range site.Instances {
		// Problems quote entries, so this copy of the instance reads only files that are no secret.
		publicOnly := *inst
		publicOnly.ReadSource = func(table string) (model.Source, error) { return readPublicSource(inst, table) }
		loader := newFileLoader()
		for _, u := range inst.LocalUses() {
			isLoaded := loader.loaded[dict.TrimProxy(u.Table)] != nil
			if !isLoaded && isWanted(inst, u) {
				_ = loader.loadText(&publicOnly, u) // The traces query a table that cannot be read.
			}
		}
		if len(loader.loaded) > 0 {
			byInstance[inst] = loader.loaded
		}
	}
	return byInstance
}

// readPublicSource returns the text of a local table, if every user of the relay may read it.
func readPublicSource(inst *model.Instance, table string) (model.Source, error) {
	if inst.Tracer.ReadFile == nil {
		return model.Source{}, errors.ErrUnsupported
	}
	_, path, _ := strings.Cut(dict.TrimProxy(table), ":")
	text, err := inst.Tracer.ReadFile(path)
	return model.Source{Path: path, Text: text}, err
}

// mayHaveKey reports whether a local table could match one of some keys. That is much faster than loading it.
func mayHaveKey(inst *model.Instance, table string, keys map[string]bool) bool {
	if typ, _, _ := strings.Cut(dict.TrimProxy(table), ":"); dict.IsPattern(typ) {
		return true
	}
	source, err := readPublicSource(inst, table)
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
