package check

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/lagfilter"
	"postraft/ops/internal/postfix"
	"postraft/ops/internal/stamp"
	"postraft/ops/route"
)

// OfflineDirs says where the files of a site are.
type OfflineDirs struct {
	Config string // has main.cf; empty for the default instance
	Tables string // stands for the raft tables, in the form of "postraft apply"; may be empty
}

// An Offline is one Postfix instance as plain files describe it. It needs no agent, no privileges and no compiled table, contacts no
// server, and is not safe for concurrent use.
type Offline struct {
	setup postfix.Setup
	plain *plainFiles

	raftFiles map[string]*file // by table; nil without a directory of tables
	badLines  api.Problems     // of raftFiles
}

// OpenOffline reads the configuration and the directory of tables. Other files are read when they are needed.
func OpenOffline(ctx context.Context, dirs OfflineDirs) (*Offline, error) {
	config, assumed, err := postfix.LoadOffline(ctx, dirs.Config)
	if err != nil {
		return nil, err
	}
	o := &Offline{
		setup: postfix.Setup{Config: config, Version: config.Value("mail_version"), Mirrors: map[string]string{}},
		plain: newPlainFiles(config, assumed),
	}
	if dirs.Tables == "" {
		return o, nil
	}

	listed, err := tablefile.ListDir(dirs.Tables)
	if err != nil {
		return nil, fmt.Errorf("read the directory of tables: %w", err)
	}
	o.raftFiles = map[string]*file{}
	for _, tableFile := range listed {
		path := filepath.Join(dirs.Tables, tableFile.Name)
		if err := o.loadRaftFile(tableFile, path); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	o.findMirrors()
	return o, nil
}

func (o *Offline) loadRaftFile(tableFile tablefile.DirFile, path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	loaded, err := tableFile.Load(bytes.NewReader(text), dict.SourceOptions{Lenient: true})
	if err != nil {
		return err
	}
	entries, err := packed.Build(loaded.All())
	if err != nil {
		return err
	}

	table := fsm.DraftTable(entries, tableFile.Type, dict.Settings{})
	if len(loaded.Annotations) > 0 {
		editor := table.EditItems()
		for _, annotation := range loaded.Annotations {
			editor.Set(annotation.Key, annotation.Apply(editor.Item(annotation.Key)))
		}
		table = editor.Table()
	}
	o.raftFiles[tableFile.Table] = &file{Source: Source{Path: path, Text: text}, table: table}
	for _, line := range loaded.Problems {
		o.badLines = append(o.badLines, lineProblem(tableFile.Table, path, line))
	}
	return nil
}

// findMirrors lets a raft table stand in for a missing file of the same name. Only a relay has the mirrors that its main.cf names.
func (o *Offline) findMirrors() {
	for _, service := range o.setup.Config.UsedServices() {
		for _, use := range service.Tables() {
			table := dict.TrimProxy(use.Table)
			if !hasSourceText(table) || stamp.Is(table) || o.plain.exists(table) {
				continue
			}
			mirrored, err := tablefile.ParseFileName(filepath.Base(table))
			if err == nil && o.raftFiles[mirrored.Table] != nil {
				o.setup.Mirrors[table] = mirrored.Table
				o.plain.assume("%s, which is missing here, is a mirror of the table %s.", table, mirrored.Table)
			}
		}
	}
}

// Assumed returns sentences that state what the results so far take for granted.
func (o *Offline) Assumed() []string {
	return o.plain.assumed
}

func (o *Offline) raftTable(name string) *fsm.Table {
	if loaded := o.raftFiles[name]; loaded != nil {
		return loaded.table
	}
	return nil
}

func (o *Offline) instance() Instance {
	instance := Instance{
		Tracer:     o.plain.tracer(),
		RaftTable:  o.setup.RaftTableBehind,
		Mentions:   o.setup.FirstParameters,
		Batch:      func(work func()) { work() },
		ReadSource: o.plain.readSource,
	}
	instance.Tracer.Exists = func(table string) bool {
		// postraft writes these files on the relay, so a copy of the configuration need not have them.
		return stamp.Is(table) || lagfilter.IsFile(table) || o.plain.exists(table)
	}
	if o.raftFiles == nil {
		// The raft tables then are like any other table that cannot be read.
		instance.RaftTable = func(string) string { return "" }
		instance.Mentions = func() map[string]string { return nil }
	}
	return instance
}

// Trace predicts what Postfix would do with a message. See route.Tracer.Trace.
func (o *Offline) Trace(mail route.Mail) (route.Result, error) {
	return o.instance().TracerAt(o.raftTable).Trace(mail)
}

// Audit returns all problems of the named raft tables, or without names those of the configuration and of all its tables.
func (o *Offline) Audit(ctx context.Context, names []string) (api.Review, error) {
	for _, name := range names {
		if o.raftFiles[name] == nil {
			return api.Review{}, api.Errorf(api.Usage, "the directory of tables has no file for the table %q", name).
				Advise("give it with --tables, or name no table")
		}
	}
	site := NewSite([]Instance{o.instance()}, nil)
	site.sources = o.raftFiles
	report := site.Audit(ctx, o.raftTable, names)
	if err := context.Cause(ctx); err != nil {
		return api.Review{}, fmt.Errorf("the check did not finish: %w", err)
	}

	review := api.Review{Unchecked: report.Unchecked, Notices: site.SlowTables(o.raftTable, names)}
	for _, problem := range o.badLines {
		if len(names) == 0 || slices.Contains(names, problem.Table) {
			review.Problems = append(review.Problems, problem)
		}
	}
	review.Problems = append(review.Problems, report.Problems...)
	if o.raftFiles == nil {
		for _, name := range slices.Sorted(maps.Keys(o.setup.FirstParameters())) {
			review.Problems = append(review.Problems, NotChecked(name, errNoRaftTables.Error(), "give a directory with its file in --tables"))
		}
	}
	uses := o.setup.RaftTableUses()
	for _, name := range slices.Sorted(maps.Keys(o.raftFiles)) {
		switch {
		case slices.Contains(names, name) && !site.Checks(name):
			review.Problems = append(review.Problems, NotChecked(name, "main.cf does not use it in a known role", "name it in main.cf"))
		case len(names) == 0 && len(uses[name]) == 0:
			review.Notices = append(review.Notices, "only the syntax of "+o.raftFiles[name].Path+" was checked, as main.cf does not use it")
		}
	}
	review.Problems = append(review.Problems, LeftOut(report.Unchecked)...)
	return review, nil
}
