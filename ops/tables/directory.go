package tables

import (
	"bytes"
	"context"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// ApplyDirectory is the Operation that atomically deploys a directory of files, and creates the tables that are missing. Each table gets
// what its file has changed since the last apply, and keeps what others have changed. A file also has the notes of its entries, and a dated
// row ends when the file no longer has it. Tables that are as wanted are not written.
//
// Where both sides have changed a key differently, the plan has the value of the file, and Plan.CheckDrift returns the conflict.
type ApplyDirectory struct {
	// Force allows what ImportOptions.Force allows. Unless KeepModified is set, it also makes the tables equal to their files, which reverts
	// the changes of others.
	Force        bool
	KeepModified bool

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

// Add adds a file to the operation. It keeps only the annotations, so the caller can release the rest before it reads the next file.
func (op *ApplyDirectory) Add(ctx context.Context, n Node, file DirectoryFile) error {
	if slices.ContainsFunc(op.files, func(other *ImportTable) bool { return other.Table == file.Table }) {
		return invalidf("two files are both for table %s; keep one of them", file.Table)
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
	p.revertsOthers = op.Force && !op.KeepModified
	p.way = fsm.WayApply
	imported := 0
	for _, file := range op.files {
		if err := op.planFile(p, file); err != nil {
			return err
		}
		// This includes the tables that need no change. Two overlapping applies could otherwise leave a mixture of their directories.
		p.dependOnBaseInputs(file.Table)
		imported += p.result.Import.Imported()
	}
	p.result.Import = ImportResult{Unchanged: imported}
	return nil
}

// dependOnBaseInputs makes the commit depend on everything from which a new base of a table is computed. Temporary values are left out,
// because bans that come and go must not starve the commit.
func (p *Plan) dependOnBaseInputs(name string) {
	if p.Peek(name).HasMetadata() {
		p.dependOnPermanent(name)
		p.dependencies.On(name).Base = true
	} else {
		p.Read(name)
	}
}

func (op *ApplyDirectory) isWatched(table string) bool {
	return op.IsWatched != nil && op.IsWatched(table)
}
