package offline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/check/internal/engine"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/settings"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/route"
)

// Dirs says where the files of a site are.
type Dirs struct {
	Config string // has main.cf; empty for the default instance
	Tables string // stands for the raft tables, in the form of "postraft apply"; may be empty
}

// A Site is one Postfix instance as plain files describe it. It needs no agent, no privileges and no compiled table, contacts no
// server, and is not safe for concurrent use.
type Site struct {
	loaded *mta.Offline
	setup  mta.Setup
	plain  *plainFiles

	raftFiles map[string]*model.File // by table; nil without a directory of tables
	badLines  api.Problems           // of raftFiles
	encrypted []string               // the raft tables whose files cannot be read
}

// Open reads the configuration and the directory of tables. Other files are read when they are needed. For a syntax error in
// the configuration, the error is an *api.Error whose Review has the problem.
func Open(ctx context.Context, dirs Dirs) (*Site, error) {
	loaded, err := mta.LoadOffline(ctx, dirs.Config)
	if fault, isFault := errors.AsType[*maincf.Error](err); isFault {
		refusal := api.Errorf(api.Config, "%v", fault)
		refusal.Review = &api.Review{Problems: api.Problems{findings.SyntaxProblem(fault)}}
		return nil, refusal
	}
	if err != nil {
		return nil, err
	}
	o := &Site{
		loaded: loaded,
		setup:  mta.Setup{Config: loaded.Config, Version: loaded.Config.Value("mail_version"), Mirrors: map[string]string{}},
		plain:  newPlainFiles(loaded),
	}
	if dirs.Tables == "" {
		return o, nil
	}

	listed, err := tablefile.ListDir(dirs.Tables)
	if err != nil {
		return nil, fmt.Errorf("read the directory of tables: %w", err)
	}
	o.raftFiles = map[string]*model.File{}
	for _, tableFile := range listed {
		path := filepath.Join(dirs.Tables, tableFile.Name)
		if err := o.loadRaftFile(tableFile, path); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	o.findMirrors()
	return o, nil
}

func (o *Site) loadRaftFile(tableFile tablefile.DirFile, path string) error {
	text, err := readWithinLimit(path)
	if err != nil {
		return err
	}
	if isEncrypted(text) {
		o.encrypted = append(o.encrypted, tableFile.Table)
		o.plain.noteUnknown(path)
		return nil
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
	o.raftFiles[tableFile.Table] = &model.File{Source: model.Source{Path: path, Text: text}, Table: table}
	for _, line := range loaded.Problems {
		o.badLines = append(o.badLines, findings.LineProblem(tableFile.Table, path, line))
	}
	return nil
}

// findMirrors lets a raft table stand in for a missing file of the same name. Only a relay has the mirrors that its main.cf names.
func (o *Site) findMirrors() {
	for _, service := range o.setup.Config.UsedServices() {
		for _, use := range service.Tables() {
			table := dict.TrimProxy(use.Table)
			if !model.HasSourceText(table) || stamp.Is(table) || o.plain.hasFile(table) {
				continue
			}
			// The mirror of a second instance is named TABLE@INSTANCE.
			name, _, _ := strings.Cut(filepath.Base(table), "@")
			mirrored, err := tablefile.ParseFileName(name)
			if err == nil && o.raftFiles[mirrored.Table] != nil {
				o.setup.Mirrors[table] = mirrored.Table
				o.plain.assume("%s, which is missing here, is a mirror of the table %s.", table, mirrored.Table)
			}
		}
	}
}

// Assumed returns sentences that state what the results so far take for granted.
func (o *Site) Assumed() []string {
	if len(o.plain.unknown) == 0 {
		return o.plain.assumed
	}
	return append(slices.Clone(o.plain.assumed), "What cannot be read here is in order: "+strings.Join(o.plain.unknown, ", ")+".")
}

// IsCheckout reports whether the files are taken for a copy, as opposed to the live configuration of this host.
func (o *Site) IsCheckout() bool {
	return !o.loaded.IsHost
}

func (o *Site) raftTable(name string) *fsm.Table {
	if loaded := o.raftFiles[name]; loaded != nil {
		return loaded.Table
	}
	return nil
}

// readableRaftTable implements model.Description.RaftTable. Without its content, a raft table is like any other table that cannot be read.
func (o *Site) readableRaftTable(table string) string {
	name := o.setup.RaftTableBehind(table)
	if !o.canRead(name) {
		return ""
	}
	return name
}

func (o *Site) canRead(raftTable string) bool {
	return o.raftFiles != nil && !slices.Contains(o.encrypted, raftTable)
}

func (o *Site) instance(ctx context.Context) model.Description {
	mentions := o.setup.FirstParameters()
	maps.DeleteFunc(mentions, func(table, _ string) bool { return !o.canRead(table) })
	instance := model.Description{
		Tracer:     o.plain.tracer(ctx),
		RaftTable:  o.readableRaftTable,
		Mentions:   func() map[string]string { return mentions },
		Batch:      func(work func()) { work() },
		ReadSource: o.plain.readSource,
	}
	instance.Tracer.Exists = func(table string) bool {
		// postraft writes these files on the relay, so a copy of the configuration need not have them.
		return stamp.Is(table) || lagfilter.IsFile(table) || o.plain.exists(table)
	}
	return instance
}

// Trace predicts what Postfix would do with a message. See route.Tracer.Trace.
func (o *Site) Trace(mail route.Mail) (route.Result, error) {
	return o.instance(context.Background()).TracerAt(o.raftTable).Trace(mail)
}

// Audit returns all problems of the named raft tables, or without names those of the configuration and of all its tables.
func (o *Site) Audit(ctx context.Context, names []string) (api.Review, error) {
	for _, name := range names {
		if o.raftFiles[name] == nil {
			return api.Review{}, api.Errorf(api.Usage, "the directory of tables has no file for the table %q", name).
				Advise("give it with --tables, or name no table")
		}
	}
	instance := o.instance(ctx)
	if o.IsCheckout() {
		instance.Tracer = o.plain.assumingAccounts(instance.Tracer)
	}
	site := model.NewSite([]model.Description{instance}, nil)
	site.Offline = o.loaded
	site.Sources = o.raftFiles
	report := engine.Audit(ctx, site, o.raftTable, names)
	if err := context.Cause(ctx); err != nil {
		return api.Review{}, fmt.Errorf("the check did not finish: %w", err)
	}

	review := api.Review{Unchecked: report.Unchecked, Notices: settings.SlowTables(site, o.raftTable, names), Checked: &report.Checked}
	for _, problem := range o.badLines {
		if len(names) == 0 || slices.Contains(names, problem.Table) {
			review.Problems = append(review.Problems, problem)
		}
	}
	review.Problems = findings.OncePerLine(slices.Concat(review.Problems, o.withoutGuesses(report.Problems), o.unreadRaftTables()))
	review.Remarks = report.Remarks.Faults()
	o.noteUnreadable(report.Remarks)
	for _, name := range o.plain.unknown {
		review.Remarks = append(review.Remarks, findings.NotChecked("", name+" cannot be read here", `run "postraft check" on the relay`))
	}
	if len(names) > 0 {
		review.Checked.NoOpenRelay = false
	}
	uses := o.setup.RaftTableUses()
	for _, name := range slices.Sorted(maps.Keys(o.raftFiles)) {
		switch {
		case slices.Contains(names, name) && !site.Checks(name):
			review.Problems = append(review.Problems, findings.NotChecked(name, "main.cf does not use it in a known role", "name it in main.cf"))
		case len(names) == 0 && len(uses[name]) == 0:
			review.Notices = append(review.Notices, "only the syntax of "+o.raftFiles[name].Path+" was checked, as main.cf does not use it")
		}
	}
	review.Problems = append(review.Problems, findings.LeftOut(report.Unchecked)...)
	return review, nil
}

// withoutGuesses drops the problems that depend on the relay's hostname if a checkout does not set it, and records that as unknown.
func (o *Site) withoutGuesses(problems api.Problems) api.Problems {
	written, _ := mta.ReadSettings(o.setup.Config.Dir()) // The audit has reported any error.
	isNameless := o.IsCheckout() && written.Find("myhostname", "").Name == ""
	var kept api.Problems
	for _, problem := range problems {
		if problem.Kind == api.DomainNotHosted && isNameless && o.setup.Config.Value(model.MyDestination) != "" {
			o.plain.noteUnknown("the relay's hostname") // The domain may be that name.
		} else {
			kept = append(kept, problem)
		}
	}
	return kept
}

// noteUnreadable records as unknown what the remarks of an audit say about unreadable tables. Their advice is meant for an agent.
func (o *Site) noteUnreadable(remarks api.Problems) {
	for _, remark := range remarks {
		switch {
		case remark.Kind != api.Unchecked:
		case remark.Count > 0:
			o.plain.noteUnknown("the destinations of some entries")
		default:
			o.plain.noteUnknown(remark.Table)
		}
	}
}

// unreadRaftTables returns a problem for each raft table of a checkout that is checked without its directory of tables. A host has no such
// directory, so there they are merely unknown.
func (o *Site) unreadRaftTables() api.Problems {
	if o.raftFiles != nil {
		return nil
	}
	var problems api.Problems
	for _, name := range slices.Sorted(maps.Keys(o.setup.FirstParameters())) {
		if o.IsCheckout() {
			problems = append(problems, findings.NotChecked(name, errNoRaftTables.Error(), "give a directory with its file in --tables"))
		} else {
			o.plain.noteUnknown(dict.RaftType + ":" + name)
		}
	}
	return problems
}
