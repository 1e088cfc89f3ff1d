package offline

// This file builds a site from two directories, for a check or a trace without a cluster. One has main.cf and master.cf. The other has a
// text file for each raft table, so that "virtual_alias_maps = proxy:raft:virtual" is answered from the file for the table virtual.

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
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/postfix/stamp"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// Dirs says where the files of a site are.
type Dirs struct {
	Config string // has main.cf; empty for the default instance
	Tables string // stands for the raft tables, in the form of "postraft apply"; may be empty
}

// A Site is one Postfix instance as plain files describe it. It needs no agent, no privileges and no compiled table, contacts no
// server, and is not safe for concurrent use.
type Site struct {
	postfix *mta.Offline // main.cf and master.cf
	setup   mta.Setup    // says which raft table is behind each table that main.cf names
	files   *plainFiles  // reads the other tables on demand, and records what was assumed or is unknown

	raftFiles map[string]*model.File // by table; nil without a directory of tables
	badLines  api.Problems           // the invalid lines in raftFiles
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
	s := &Site{
		postfix: loaded,
		setup:   mta.Setup{Config: loaded.Config, Version: loaded.Config.Value("mail_version"), Mirrors: map[string]string{}},
		files:   newPlainFiles(loaded),
	}
	if dirs.Tables == "" {
		return s, nil
	}

	listed, err := s.listTableFiles(dirs.Tables)
	if err != nil {
		return nil, fmt.Errorf("read the directory of tables: %w", err)
	}
	s.raftFiles = map[string]*model.File{}
	for _, tableFile := range listed {
		path := filepath.Join(dirs.Tables, tableFile.Name)
		if err := s.loadRaftFile(tableFile, path); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	s.findMirrors()
	return s, nil
}

// listTableFiles returns the files of a directory of tables. The raft tables in the configuration stand in for those of the cluster, so that
// clients.cidr is the file of proxy:raft:clients.cidr, as it is for "postraft apply".
func (s *Site) listTableFiles(dir string) ([]tablefile.DirFile, error) {
	files, err := tablefile.ListDir(dir)
	if err != nil {
		return nil, err
	}
	isUsed := map[string]bool{}
	for _, use := range conf.TablesOf(s.setup.Config.UsedServices()) {
		isUsed[s.setup.RaftTableBehind(use.Table)] = true
	}
	for i, file := range files {
		types := map[string]string{} // The configuration has no types, so the ending of the file decides.
		for _, table := range []string{file.Name, file.Table} {
			if isUsed[table] {
				types[table] = file.Type
			}
		}
		files[i] = file.Among(types)
	}
	return files, tablefile.CheckDistinct(files)
}

// loadRaftFile loads the file of one raft table. It records invalid lines, and treats an encrypted file as unknown.
func (s *Site) loadRaftFile(tableFile tablefile.DirFile, path string) error {
	text, err := readWithinLimit(path)
	if err != nil {
		return err
	}
	if isEncrypted(text) {
		s.encrypted = append(s.encrypted, tableFile.Table)
		s.files.noteUnknown(path)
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
	s.raftFiles[tableFile.Table] = &model.File{Path: path, Text: text, Table: table}
	for _, line := range loaded.Problems {
		s.badLines = append(s.badLines, findings.LineProblem(tableFile.Table, path, line))
	}
	return nil
}

// findMirrors lets a raft table stand in for a missing file of the same name. That file is taken for a mirror: a local copy of the table
// that the agent writes on each relay, and that a copy of the configuration therefore lacks.
func (s *Site) findMirrors() {
	for _, use := range conf.TablesOf(s.setup.Config.UsedServices()) {
		table := dict.TrimProxy(use.Table)
		if !model.HasSourceText(table) || stamp.Is(table) || s.files.hasFile(table) {
			continue
		}
		// The mirror of a second instance is named TABLE@INSTANCE.
		name, _, _ := strings.Cut(filepath.Base(table), "@")
		mirrored, err := tablefile.ParseFileName(name)
		if err == nil && s.raftFiles[mirrored.Table] != nil {
			s.setup.Mirrors[table] = mirrored.Table
			s.files.assume("%s, which is missing here, is a mirror of the table %s.", table, mirrored.Table)
		}
	}
}

// Assumed returns sentences that state what the results so far take for granted.
func (s *Site) Assumed() []string {
	if len(s.files.unknown) == 0 {
		return s.files.assumed
	}
	unchecked := "These files and tables cannot be read here, so they were not checked: " + strings.Join(s.files.unknown, ", ") + "."
	return append(slices.Clone(s.files.assumed), unchecked)
}

// IsCheckout reports whether the files are taken for a copy, as opposed to the live configuration of this host.
func (s *Site) IsCheckout() bool {
	return !s.postfix.IsHost
}

// raftTable implements model.Tables.
func (s *Site) raftTable(name string) *fsm.Table {
	if loaded := s.raftFiles[name]; loaded != nil {
		return loaded.Table
	}
	return nil
}

// readableRaftTable implements model.Description.RaftTable. Without its content, a raft table is like any other table that cannot be read.
func (s *Site) readableRaftTable(table string) string {
	name := s.setup.RaftTableBehind(table)
	if !s.canRead(name) {
		return ""
	}
	return name
}

// canRead reports whether the content of a raft table, or its absence, is known.
func (s *Site) canRead(raftTable string) bool {
	return s.raftFiles != nil && !slices.Contains(s.encrypted, raftTable)
}

// instance describes the Postfix instance to the tracer and the checks.
func (s *Site) instance(ctx context.Context) model.Description {
	mentions := s.setup.FirstParameters()
	maps.DeleteFunc(mentions, func(table, _ string) bool { return !s.canRead(table) })
	instance := model.Description{
		Tracer:     s.files.tracer(ctx),
		RaftTable:  s.readableRaftTable,
		Mentions:   func() map[string]string { return mentions },
		Batch:      func(work func()) { work() },
		ReadSource: s.files.readSource,
	}
	instance.Tracer.Exists = func(table string) bool {
		// postraft writes these files on the relay, so a copy of the configuration need not have them.
		return stamp.Is(table) || lagfilter.IsFile(table) || s.files.exists(table)
	}
	return instance
}

// Trace predicts what Postfix would do with a message. See route.Tracer.Trace.
func (s *Site) Trace(mail route.Mail) (route.Result, error) {
	return s.instance(context.Background()).TracerAt(s.raftTable).Trace(mail)
}
