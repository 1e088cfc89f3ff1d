package tables

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
)

// ApplyDirectory is the Operation that atomically gives several tables the content of their files, and creates those that are
// missing. Each table changes as by an import, except that its file also has all notes, and that a dated row ends when the file
// no longer has it. Tables that are as wanted are not written.
type ApplyDirectory struct {
	// Force allows what ImportOptions.Force allows, and to revert the changes of others.
	Force bool

	// Marks has the stored marks, by table name. They matter only for a table without an fsm.Base.
	Marks map[string]Mark

	// IsWatched reports whether some node imports a table from a watched file. Nil means that none does.
	IsWatched func(table string) bool

	files []*ImportTable
}

// A DirectoryFile is the content of one file for ApplyDirectory.
type DirectoryFile struct {
	Table       string
	Type        string
	Content     dict.Content
	Annotations []dict.Annotation
}

// Applied describes what an ApplyDirectory has done, or would do.
type Applied struct {
	Index  uint64         `json:"index"`  // of the change, by which it can be undone; 0 if nothing was committed
	Tables []AppliedTable `json:"tables"` // those with a file, in the order of the files
	Drift

	Hidden     []HiddenChange `json:"hidden,omitempty"`
	MoreHidden int            `json:"more_hidden,omitempty"` // that are not listed
}

// An AppliedTable is the effect of one file.
type AppliedTable struct {
	Table     string `json:"table"`
	Created   bool   `json:"created"`
	Modified  bool   `json:"modified"` // the table is not as it was
	Added     int    `json:"added"`
	Changed   int    `json:"changed"`
	Removed   int    `json:"removed"`
	Unchanged int    `json:"unchanged"`

	version uint64 // before the change
}

// Add adds a file to the operation. It keeps only the annotations, so the caller can release the rest before it reads the next file.
func (op *ApplyDirectory) Add(ctx context.Context, n Node, file DirectoryFile) error {
	if slices.ContainsFunc(op.files, func(other *ImportTable) bool { return other.Table == file.Table }) {
		return invalidf("two files are for table %s", file.Table)
	}
	imported := &ImportTable{
		Table: file.Table,
		Options: ImportOptions{
			Type:        file.Type,
			MayBeEmpty:  !file.Content.IsBlank(),
			Annotations: file.Annotations,
		},
		hasAllNotes: true,
	}
	if err := imported.validate(); err != nil {
		return err
	}
	// A table that has this content already has passed the checks, or was forced past them.
	if current, exists := n.FSM().State().Table(file.Table); exists && current.Type == file.Type {
		imported.loaded = ifEqual(current.Permanent(), file.Content)
	}
	if imported.loaded == nil {
		imported.Options.Force = op.Force
		imported.Entries = file.Content.All()
		if err := imported.load(ctx, n); err != nil {
			return err
		}
	}
	op.files = append(op.files, imported)
	return nil
}

// ifEqual returns the entries if a content has exactly those, and otherwise nil. Comparing is faster than computing a digest.
func ifEqual(entries *packed.Table, content dict.Content) *packed.Table {
	cursor := entries.Cursor()
	for key, value := range content.All() {
		storedKey, storedValue, found := cursor.Next()
		if !found || !bytes.Equal(key, storedKey) || !bytes.Equal(value, storedValue) {
			return nil
		}
	}
	if _, _, hasMore := cursor.Next(); hasMore {
		return nil
	}
	return entries
}

// Targets implements Operation.
func (op *ApplyDirectory) Targets() []Target {
	var targets []Target
	for _, file := range op.files {
		targets = append(targets, Target{Table: file.Table})
	}
	return targets
}

func (op *ApplyDirectory) request() Request {
	return Request{Privilege: DeploysTables}
}

func (op *ApplyDirectory) validate() error {
	if len(op.files) == 0 {
		return invalidf("there is no file of a table")
	}
	return nil
}

func (op *ApplyDirectory) plan(p *Plan) error {
	p.Forced = op.Force
	p.way = fsm.WayApply
	imported := 0
	for _, file := range op.files {
		if op.isOutdatedCopy(p, file) {
			table := p.Peek(file.Table)
			skipped := AppliedTable{Table: file.Table, Unchanged: table.Len(), version: table.Version}
			p.result.Applied.Tables = append(p.result.Applied.Tables, skipped)
			continue
		}
		if err := op.planFile(p, file); err != nil {
			return err
		}
		// This includes the tables that need no change. Two overlapping applies could otherwise leave a mixture of their directories.
		// Temporary values are left out, because bans that come and go must not starve the commit.
		if p.Peek(file.Table).HasMetadata() {
			p.dependOnPermanent(file.Table)
			p.dependencies.On(file.Table).Base = true
		} else {
			p.Read(file.Table)
		}
		imported += p.result.Import.Imported()
	}
	p.result.Import = ImportResult{Unchanged: imported}
	return nil
}

// isOutdatedCopy reports whether a file is as it was last deployed, while a watched file has since changed its table. An export of all tables
// includes that of a list manager, for example, and the next mailing list must not stop the deployment of the other tables.
func (op *ApplyDirectory) isOutdatedCopy(p *Plan, file *ImportTable) bool {
	current := p.Peek(file.Table)
	if op.Force || op.IsWatched == nil || current == nil || current.Type != file.Options.Type || !op.IsWatched(file.Table) {
		return false
	}
	for range file.datedKeys(p.now) {
		return false // A dated row may be new, and must not be ignored.
	}
	base := op.baseOf(p, file)
	if base.table == nil || len(base.dated) > 0 {
		return false
	}
	digest := file.loaded.Digest()
	return digest == base.table.Permanent().Digest() && digest != current.Permanent().Digest()
}

func (op *ApplyDirectory) planFile(p *Plan, file *ImportTable) error {
	before := p.Peek(file.Table)
	if before != nil && before.Type != file.Options.Type {
		return fmt.Errorf("%w: %s is of type %s, but the name of its file means %s; change the ending of the file, or drop the table first",
			fsm.ErrExists, file.Table, before.Type, file.Options.Type)
	}
	wanted, err := file.contentFor(before, p.now, p.memory)
	if err != nil {
		return err
	}
	wanted.isAbsolute = false // It must not replace what somebody else writes meanwhile.

	var base applyBase
	dated := map[string]bool{}
	if before != nil {
		base = op.baseOf(p, file)
		for key := range file.datedKeys(p.now) {
			dated[string(key)] = true
		}
		wanted.after = base.withoutDeletedRows(wanted.after, dated)
	}
	table, changed, err := p.addContent(wanted)
	if err != nil {
		return err
	}
	applied := AppliedTable{
		Table:     file.Table,
		Created:   before == nil,
		Modified:  table.payload.HasWork(),
		Added:     changed.Added,
		Changed:   changed.Changed,
		Removed:   changed.Removed,
		Unchanged: p.result.Import.Unchanged,
		version:   changeset.VersionOf(before),
	}
	p.result.Applied.Tables = append(p.result.Applied.Tables, applied)

	next, err := file.nextBase(p, wanted.after)
	if err != nil {
		return err
	}
	// Even a table that needs no change gets a new base if its file has adopted the changes of others.
	if applied.Modified || !next.Equal(before.Base()) {
		p.bases[file.Table] = next
	}
	if before != nil {
		p.findHidden(table, base, dated)
	}
	if !applied.Modified {
		p.Tables = p.Tables[:len(p.Tables)-1]
		return nil
	}
	table.limits = newImportLimits(file.Options, before, file.loaded, changed)
	// The dated rows that end are among the removed entries, so max-removal must count them among the previous ones too.
	table.limits.entries += base.countDatedRows(before) - base.countDatedRows(wanted.after)
	return p.findDrift(table, base, &p.result.Applied.Drift)
}

// Marks returns the marks for the next ApplyDirectory. The operation must not have been a dry run.
//
// Deprecated: An apply stores its base with each table, and needs no marks.
func (a Applied) Marks() map[string]Mark {
	marks := map[string]Mark{}
	for _, table := range a.Tables {
		mark := Mark{Index: table.version}
		if table.Modified {
			mark.Index = a.Index
		}
		marks[table.Table] = mark
	}
	return marks
}
