package adopt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/internal/relay/mirror"
	"postraft/proxy"
)

// After "adopt --leave", Postfix reads its original files again, which lack all changes since the migration. This file updates them:
//
//  1. CompareFiles decides what each file must contain, and whether it already does. It changes nothing.
//  2. Export backs up the files that differ, and writes them.
//  3. Export reads all files again through Postfix, and fails unless they have exactly those contents.
//
// Only then does the caller change main.cf.

// CompareFiles reads the raft tables, and compares the original tables with them. It needs neither quorum nor a running agent.
func (p *Plan) CompareFiles(ctx context.Context, postfix proxy.Postfix, agent *client.Client) error {
	exported := p.exported()
	if len(exported) == 0 {
		return nil
	}
	var err error
	p.last, err = p.readLastState(ctx, agent)
	if err != nil {
		return err
	}
	for _, t := range exported {
		if err := p.chooseContents(ctx, postfix, t); err != nil {
			return err
		}
		if err := p.compareFile(ctx, postfix, t); err != nil {
			return err
		}
	}
	return nil
}

// exported returns the original tables that get entries.
func (p *Plan) exported() []*Table {
	return slices.DeleteFunc(slices.Clone(p.Tables), func(t *Table) bool { return t.Cache })
}

// chooseContents decides what the files of an original table get.
func (p *Plan) chooseContents(ctx context.Context, postfix proxy.Postfix, t *Table) error {
	table, exists := p.last.Table(t.Raft)
	if !exists {
		return api.Errorf(api.BadData, "the raft table %s cannot become %s: it is missing", t.Raft, t.Name)
	}
	if (dict.IsPattern(table.Type) || dict.IsPattern(t.Name.Type)) && table.Type != t.Name.Type {
		return api.Errorf(api.BadData, "the raft table %s cannot become %s: it is of a different type", t.Raft, t.Name)
	}

	entries := table.Permanent()
	original := p.trackedOriginal(t)
	isInUse := slices.ContainsFunc(p.repaired, func(r reversion) bool { return r.table.Name == t.Name })
	if isInUse {
		entries = p.withEditsInUse(ctx, postfix, t, table)
	} else if original.IsEdited {
		t.addNote("its file has an edit that the raft table lacks, and that stays only in a backup; to keep it, first run --apply --repair")
	}
	t.contents = newContents(t.Raft, table, entries)
	if note := t.contents.temporaryNote(); note != "" {
		t.addNote(note)
	}
	return nil
}

// trackedOriginal returns what the agent knows about the file of a table. It is zero if that is nothing, or cannot be read.
func (p *Plan) trackedOriginal(t *Table) adopted.Original {
	originals, _ := adopted.Store(p.agentDataDir()).Originals()
	for _, o := range originals {
		if o.Table == t.Raft && (o.Path == t.Name.Map || o.Database == t.Name.String()) {
			return o
		}
	}
	return adopted.Original{}
}

// withEditsInUse returns the entries for a file that Postfix already reads again. Mail may depend on its edits, so they are kept.
func (p *Plan) withEditsInUse(ctx context.Context, postfix proxy.Postfix, t *Table, table *fsm.Table) *packed.Table {
	source, err := load(ctx, postfix, t.Name, p.Settings.UTF8())
	if err != nil {
		return table.Permanent() // Postfix cannot read it either.
	}
	file := new(packed.Table).Edit()
	for key, value := range source.all {
		file.Put(key, value)
	}
	edit := adopted.Edit{Base: adopted.Store(p.agentDataDir()).Base(p.trackedOriginal(t)), File: file.Table()}
	return edit.ApplyTo(table).Entries
}

// compareFile compares an original table with the contents that it should get. An alias file that local(8) still reads is never
// overwritten: if it differs, t becomes a new file beside it.
func (p *Plan) compareFile(ctx context.Context, postfix proxy.Postfix, t *Table) error {
	if err := p.compareEntries(ctx, postfix, t); err != nil {
		return err
	}
	if !p.isAliasFileInUse(t) {
		t.missingNotes = t.contents.countMissingNotes(t.Source)
		return nil
	}
	if t.State == Equal {
		return nil
	}
	p.spareAliasFile(t)
	return p.compareFile(ctx, postfix, t)
}

// compareEntries reads an original table, and sets its Source, State and Counts.
func (p *Plan) compareEntries(ctx context.Context, postfix proxy.Postfix, t *Table) error {
	t.Source = nil
	t.State = Differs
	source, err := load(ctx, postfix, t.Name, p.Settings.UTF8())
	if err != nil {
		return nil // Export replaces a file that is missing or unreadable.
	}
	t.aliases = t.aliases || source.Aliases
	if source.Kind != SourceText && !p.Settings.isAliasFile(t.Name) {
		return nil // No text file agrees with the database, so Export writes both.
	}
	differences, err := t.contents.differences(source)
	if err != nil {
		return err
	}
	t.Source = source
	t.Counts = t.contents.countImport(differences)
	if len(differences) == 0 {
		t.State = Equal
	}
	return nil
}

// isAliasFile reports whether local(8) or newaliases(1) uses the table.
func (s *Settings) isAliasFile(table dict.Name) bool {
	return maincf.Names(s.Value("alias_maps") + " " + s.Value("alias_database"))[table.String()]
}

// isAliasFileInUse reports whether an original table is an alias file that no mirror has replaced.
func (p *Plan) isAliasFileInUse(t *Table) bool {
	if t.isAliasTable() {
		return maincf.Names(p.Settings.Value("alias_maps"))[t.Name.String()]
	}
	return p.Settings.isAliasFile(t.Name)
}

// spareAliasFile sends the entries of a raft table to a new file beside its original table. local(8) has continued to read the alias
// file, which may have got other changes than the raft table. With two files, each parameter keeps its answers.
func (p *Plan) spareAliasFile(t *Table) {
	t.Notes = append(t.Notes, fmt.Sprintf("the alias file %s differs from the raft table, and is left unchanged", t.Name.Map))
	t.Name.Map += ".raft"
	for _, u := range t.Uses {
		edits := slices.DeleteFunc(p.leave[u.Place], func(r maincf.Replacement) bool { return r.From == u.mention.From })
		edits = append(edits, maincf.Replacement{From: u.mention.From, To: u.mention.To, Text: t.Name.String()})
		p.leave[u.Place] = edits
	}
}

// Export writes the entries of the raft tables to the files of the original tables. It keeps the old files under other names.
// Postfix does not use the original tables yet, so an Export that fails can be repeated.
func (p *Plan) Export(ctx context.Context, postfix proxy.Postfix, agent *client.Client, configDir string) error {
	if p.last.State == nil {
		if err := p.CompareFiles(ctx, postfix, agent); err != nil {
			return err
		}
	}
	for _, t := range p.exported() {
		if t.State == Equal && t.missingNotes == 0 {
			continue
		}
		if err := t.backUpFiles(ctx, postfix); err != nil {
			return err
		}
		if err := t.writeFiles(ctx, configDir); err != nil {
			return err
		}
	}
	return p.verifyFiles(ctx, postfix)
}

// writeFiles writes the text and the database of an original table, in the same way as those of a mirror.
func (t *Table) writeFiles(ctx context.Context, configDir string) error {
	m := mirror.Mirror{
		Table:     t.Raft,
		Target:    t.Name,
		Node:      t.contents,
		Logger:    slog.New(slog.DiscardHandler),
		ConfigDir: configDir,
		Aliases:   t.aliases,
		Notes:     &mirror.Notes{ByKey: t.contents.notes},
	}
	if err := m.Write(ctx); err != nil {
		return api.Errorf(api.Config, "write %s: %v", t.Name, err).
			Advise("fix the cause, or choose another table with --name TYPE:FILE=%s", t.Raft)
	}
	return nil
}

// verifyFiles returns an error unless all original tables have their contents.
func (p *Plan) verifyFiles(ctx context.Context, postfix proxy.Postfix) error {
	for _, t := range p.exported() {
		if err := p.compareFile(ctx, postfix, t); err != nil {
			return err
		}
		if t.State != Equal {
			return p.exportError(ctx, postfix, t)
		}
	}
	return nil
}

// exportError returns the error for a table that was written and still differs. It names the entries.
func (p *Plan) exportError(ctx context.Context, postfix proxy.Postfix, t *Table) error {
	written, err := load(ctx, postfix, t.Name, p.Settings.UTF8())
	if err != nil {
		return api.Errorf(api.Retry, "%s was written, but cannot be read: %v", t.Name, err)
	}
	differences, err := t.contents.differences(written)
	if err != nil {
		return err
	}
	var keys []string
	for _, change := range differences {
		keys = append(keys, string(change.Key))
	}
	return api.Errorf(api.Retry, "%s was written, but differs from the raft table %s in: %s", t.Name, t.Raft, abridge(keys)).
		Advise("change these entries, which the file format cannot represent, or choose another type with --name")
}

// backUpFiles hard-links the files of a table to a backup name, under which Postfix can still look up keys in them.
func (t *Table) backUpFiles(ctx context.Context, postfix proxy.Postfix) error {
	typ, err := postfix.DatabaseType(ctx, t.Name)
	if err != nil {
		return err
	}
	backup := t.Name.Map + rollout.BackupSuffix()
	for _, suffix := range slices.Compact([]string{"", dict.DatabaseSuffix(typ)}) {
		err := os.Link(t.Name.Map+suffix, backup+suffix)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
			continue // There is nothing to save, or a database of another type shares the text and has saved it.
		}
		if err != nil {
			return err
		}
		t.Notes = append(t.Notes, fmt.Sprintf("the previous content of %s is saved in %s", t.Name.Map+suffix, backup+suffix))
	}
	return nil
}

// lateChanges returns a note for each raft table that has changed since its files were written.
func (p *Plan) lateChanges(ctx context.Context, agent *client.Client) (notes []string) {
	for _, t := range p.exported() {
		info, err := agent.Table(ctx, t.Raft)
		if err != nil || info.Digest != t.contents.table.ContentDigest().String() {
			notes = append(notes, fmt.Sprintf("the raft table %s may have changed during the switch; see: postraft table diff %[1]s %s",
				t.Raft, Quote(t.Name.Map)))
		}
	}
	return notes
}
