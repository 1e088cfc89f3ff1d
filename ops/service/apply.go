package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"postraft/cluster/board"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

const (
	// marksSubject is where stored data may have the tables.Mark of each applied table. It is only read.
	marksSubject board.Subject = "applied"

	// maxPlanEntries is the number of entries that the dry run of an apply lists.
	maxPlanEntries = 1000
)

// A Directory yields the files to apply.
type Directory interface {
	// Next returns the name and the content of the next file, or io.EOF itself after the last one. The content is valid until the
	// next call.
	Next() (name string, content io.Reader, err error)
}

// An ApplyRequest says how to apply a directory.
type ApplyRequest struct {
	DryRun       bool
	Force        bool // override all guards that an import can override, and revert the changes of others
	KeepModified bool // keep the changes of others in spite of Force
}

// Apply atomically writes what the files of a directory have changed; see tables.ApplyDirectory.
func (s *Session) Apply(ctx context.Context, dir Directory, req ApplyRequest) (api.ApplyReply, []api.Warning, error) {
	op := &tables.ApplyDirectory{
		Force:        req.Force,
		KeepModified: req.KeepModified,
		IsWatched:    func(table string) bool { return s.service.watchedFilesOf(table) != "" },
	}
	opts := WriteOptions{DryRun: req.DryRun, OverrideSource: req.Force, AcceptProblems: req.Force}
	// The files may be large, so a hopeless request is rejected before they are read.
	if err := s.admit(newSubmission(op, opts)); err != nil {
		return api.ApplyReply{}, nil, err
	}
	if err := s.Barrier(ctx); err != nil {
		return api.ApplyReply{}, nil, err
	}
	reading, err := s.readDirectory(ctx, dir, op, req)
	if err != nil {
		return api.ApplyReply{}, nil, err
	}

	op.Marks = s.service.newestMarks()
	result, err := s.Submit(ctx, op, opts)
	result, err = Explain(result, err, adviseKeepModified)
	if err != nil {
		return api.ApplyReply{}, nil, err
	}
	if req.DryRun {
		err = s.listPlan(result.Review.Preview, result.plan)
	} else if result.Changed {
		s.service.config.Logger.Info("directory applied", "tables", result.Tables, "index", result.Index, "reverted", result.Applied.Drift.Len())
	}
	reading.Warnings = append(reading.Warnings, s.service.strayFileWarnings(ctx, result.Applied)...)
	return api.ApplyReply{
		Changed:     result.Changed,
		DryRun:      req.DryRun,
		Applied:     result.Applied,
		WithoutFile: s.tablesBesides(op.Targets()),
		Reading:     reading,
		Review:      result.Review,
	}, result.Warnings, err
}

// adviseKeepModified replaces the advice to use --force alone, which would also revert all changes that earlier runs have kept.
func adviseKeepModified(err error) error {
	const override = "--force --keep-modified"
	refusal := api.Classify(err)
	switch refusal.Reason {
	case api.ReasonRemovalLimit:
		return refusal.AdviseUnchanged("--dry-run shows what would be deleted; if that is intended, use %s, or raise the limit: %s",
			override, api.RaiseRemovalLimit(refusal.Subject))
	case api.ReasonEmptyEntries, api.ReasonProblems:
		return refusal.AdviseUnchanged("correct the files, or apply them anyway with %s", override)
	case api.ReasonSourceOwned:
		return refusal.Advise("change the source instead, or use %s", override)
	default:
		return err
	}
}

// readDirectory adds the files that are not ignored to the operation.
func (s *Session) readDirectory(ctx context.Context, dir Directory, op *tables.ApplyDirectory, req ApplyRequest) (api.Reading, error) {
	if err := s.Memory().Reserve(BufferBytes); err != nil {
		return api.Reading{}, err
	}
	types := map[string]string{}
	for _, table := range s.TableNames() {
		types[table] = s.TypeOf(table)
	}
	var all api.Reading
	var files []tablefile.DirFile
	for {
		name, content, err := dir.Next()
		if err == io.EOF {
			all.Warnings = append(all.Warnings, ambiguousNameWarnings(files, types)...)
			return all, nil
		}
		if err != nil {
			return api.Reading{}, err
		}
		if tablefile.IsIgnored(name) {
			continue
		}
		file, err := tablefile.ParseFileName(name)
		if err != nil {
			return api.Reading{}, err
		}
		file = file.Among(types)
		if err := s.Require(auth.WriteTable, file.Table); err != nil {
			return api.Reading{}, err
		}
		files = append(files, file)
		if !req.DryRun {
			s.node.EvictVersionsOnShortage(file.Table)
		}
		reading, err := s.readDirFile(ctx, file, content, op)
		if err != nil {
			return api.Reading{}, err
		}
		for _, line := range reading.Summary {
			all.Summary = append(all.Summary, name+": "+line)
		}
		for _, line := range reading.Warnings {
			all.Warnings = append(all.Warnings, name+": "+line)
		}
	}
}

// ambiguousNameWarnings warns about each file that has the whole name of one table, but goes to another. types has the existing tables.
func ambiguousNameWarnings(files []tablefile.DirFile, types map[string]string) []string {
	var warnings []string
	for _, file := range files {
		typ, isTable := types[file.Name]
		if !isTable || slices.ContainsFunc(files, func(other tablefile.DirFile) bool { return other.Table == file.Name }) {
			continue
		}
		if exported, err := tablefile.FileFor(file.Name, typ); err == nil {
			warnings = append(warnings, fmt.Sprintf("%s: the file goes to table %s; if you mean table %s, drop %s or rename the file to %s",
				file.Name, file.Table, file.Name, file.Table, exported.Name))
		}
	}
	return warnings
}

func (s *Session) readDirFile(ctx context.Context, file tablefile.DirFile, content io.Reader, op *tables.ApplyDirectory) (api.Reading, error) {
	text, err := file.Load(content, dict.SourceOptions{NoUTF8: s.node.SettingsOf(file.Table).NoUTF8, Memory: s.Memory(), Clock: s})
	if err == nil {
		err = op.Add(ctx, s.node, tables.DirectoryFile{Table: file.Table, Type: file.Type, Content: text.Content, Annotations: text.Annotations})
	}
	if refusal := s.Memory().Err(); refusal != nil {
		return api.Reading{}, refusal
	}
	if err != nil && ctx.Err() != nil {
		return api.Reading{}, context.Cause(ctx)
	}
	if err != nil {
		return api.Reading{}, invalidFileError(file, err)
	}
	return api.ReadingOf(text), nil
}

// invalidFileError names the file that cannot be read. A directory has no options, so only the file or its name can be corrected.
func invalidFileError(file tablefile.DirFile, err error) error {
	invalid := api.Errorf(api.BadData, "%s: %v", file.Name, err)
	_, looksLikeRules := errors.AsType[*dict.RulesError](err)
	_, hasOtherFormat := errors.AsType[*dict.FormatError](err)
	badLines, hasBadLines := errors.AsType[*dict.SourceError](err)
	switch {
	case looksLikeRules:
		return invalid.AdviseUnchanged("give a file of rules the ending .cidr, .regexp or .pcre")
	case hasBadLines && badLines.IsAliasFile():
		return invalid.AdviseUnchanged("rename the file to %s.aliases", file.Table)
	case hasOtherFormat && file.IsCSV():
		return invalid.AdviseUnchanged("give the file one row for each key, and only the columns key, value, note and expires")
	case hasOtherFormat:
		return invalid.AdviseUnchanged("correct the file, or give it the ending of its format, such as .csv")
	default:
		return invalid.Because(api.ReasonInvalidText)
	}
}

// listPlan gives the preview of an apply more entries than that of other changes, because people review a deployment by it.
func (s *Session) listPlan(preview *api.Preview, plan *tables.Plan) error {
	total := len(preview.Entries) + preview.MoreEntries
	preview.Entries = []api.PreviewEntry{}
	preview.MoreDeletions = nil
	for table, change := range plan.Preview() {
		if len(preview.Entries) == maxPlanEntries {
			AddToPreview(preview, table, change) // The list is full, so this only looks for further deletions.
			continue
		}
		if err := s.Memory().ReserveReply(change.Key, change.Old, change.New); err != nil {
			return err
		}
		preview.Entries = append(preview.Entries, api.PreviewEntry{Table: table, EntryChange: api.NewEntryChange(change)})
	}
	preview.MoreEntries = total - len(preview.Entries)
	fillInPermanentValues(preview, plan)
	return nil
}

// tablesBesides returns the tables that the caller may read, without the targets.
func (s *Session) tablesBesides(targets []tables.Target) []string {
	isTarget := map[string]bool{}
	for _, target := range targets {
		isTarget[target.Table] = true
	}
	others := []string{}
	for _, table := range s.node.FSM().State().Tables() {
		if !isTarget[table.Name] && !dict.IsReserved(table.Name) && s.rights.CanSeeTable(table.Name) {
			others = append(others, table.Name)
		}
	}
	return others
}

// newestMarks returns the newest mark that any node has for each table.
func (s *Service) newestMarks() map[string]tables.Mark {
	newest := map[string]tables.Mark{}
	for _, marks := range board.Posts[map[string]tables.Mark](s.config.Board, marksSubject) {
		for table, mark := range marks {
			if mark.Index > newest[table].Index {
				newest[table] = mark
			}
		}
	}
	return newest
}

// strayFileWarnings warns about each new table that no relay uses. Its file is probably misnamed or a leftover, such as virtual.bak.
func (s *Service) strayFileWarnings(ctx context.Context, applied tables.Applied) []string {
	var warnings []string
	for _, table := range applied.Tables {
		if !table.Created {
			continue
		}
		relays := s.config.Relays.Usage(ctx)
		ending := path.Ext(table.Table)
		// A cluster without Postfix uses no table, so there only an unknown ending is suspicious.
		if len(relays.Uses(table.Table)) > 0 || relays.LacksPostfix() && ending == "" {
			continue
		}
		advice := "add it to main.cf, or remove its file"
		if ending != "" {
			advice = fmt.Sprintf("the ending %s is part of its name, so rename or remove the file if that is a mistake", ending)
		}
		warnings = append(warnings, fmt.Sprintf("no relay uses the new table %s; %s", table.Table, advice))
	}
	return warnings
}
