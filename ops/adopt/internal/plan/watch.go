package plan

// A file that a program writes (generated.go) stays in use on its host, because that program may look for it in main.cf, and expects its
// changes to take effect at once. --watch publishes such a file: the agent imports each of its changes into a raft table, which the other
// relays use. For "--watch hash:/var/lib/mailman3/data/postfix_lmtp", the result is:
//
//	main.cf                transport_maps = hash:/var/lib/mailman3/data/postfix_lmtp          (unchanged)
//	the agent's settings   watch_file = postfix_lmtp=hash:/var/lib/mailman3/data/postfix_lmtp
//	the record             published "postfix_lmtp" "hash:/var/lib/mailman3/data/postfix_lmtp"
//
// The first run imports and verifies the table like any other, but replaces none of its uses. Later runs know it from the record, and
// only restore what the agent has lost. If an earlier run has replaced the table, it is first put back; see package baseline.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// Original describes the text of a loaded table, or its database if there is no text. It leaves the digest of the content empty.
func (t *Table) Original() api.AdoptedFile {
	file := api.AdoptedFile{Table: t.RaftTable, Path: t.Name.Map, Type: t.Source.Type, NoUTF8: t.Source.NoUTF8}
	if t.Source.Aliases {
		file.Type = dict.TypeAliases
	}
	if _, err := os.Stat(t.Name.Map); err != nil {
		file.Path = t.Source.File
		file.Database = t.Name.String()
	} else if dict.DatabaseSuffix(t.Name.Type) != "" {
		file.IndexedAs = t.Name.String()
	}
	return file
}

// HasOriginalFile reports whether a table was loaded from a file.
func (t *Table) HasOriginalFile() bool {
	return t.Source != nil && t.Source.Kind != load.SourceServer
}

// IsToBeWatched reports whether this run is asked to publish a table.
func (p *Plan) IsToBeWatched(t *Table) bool {
	return p.Options.Apply && slices.ContainsFunc(p.Options.Watch, t.isNamedBy)
}

// KeepWatchedInUse keeps the tables that Options.Watch names in all their parameters. Call it again after adding to that option. It
// fails if a word names no table that can be published.
func (p *Plan) KeepWatchedInUse() error {
	for _, word := range p.Options.Watch {
		i := slices.IndexFunc(p.Tables, func(t *Table) bool { return t.isNamedBy(word) })
		if i < 0 {
			return api.Errorf(api.Usage, "--watch %s: no table that is migrated from a file has this name", word).
				Advise("name it as main.cf does; to list the tables, run: postraft adopt --verbose")
		}
		if err := p.checkWatchable(p.Tables[i]); err != nil {
			return api.Errorf(api.Usage, "--watch %s: %v", word, err)
		}
		p.Tables[i].keepInUse()
	}
	return nil
}

// keepInUse marks a table as published, so that its raft table replaces none of its uses.
func (t *Table) keepInUse() {
	if t.WatchedFor != "" {
		return
	}
	t.WatchedFor = t.RaftTable
	t.Mirror = ""
	for _, u := range t.Uses {
		u.StaysBecause = "Postfix keeps reading a watched file"
		u.MirrorBecause = ""
	}
}

// checkWatchable says why a table cannot be published.
func (p *Plan) checkWatchable(t *Table) error {
	watchers := p.DescribeOtherWatchers(t.RaftTable)
	switch {
	case t.RaftTable == "" && t.WatchedFor != "":
		return nil // An earlier run has imported it.
	case t.RaftTable == "" && t.Help != "":
		return fmt.Errorf("it is not migrated: %s; %s", t.StaysBecause, t.Help)
	case t.RaftTable == "":
		return fmt.Errorf("it is not migrated: %s", t.StaysBecause)
	case !t.HasOriginalFile():
		return errors.New("its entries do not come from a file")
	case t.Source.RebuildAs != "":
		return fmt.Errorf("this Postfix cannot read its type; first change that to %s", t.Source.RebuildAs)
	case t.IsKept() && watchers != "":
		return fmt.Errorf("%s, whose entries this file would overwrite; omit --watch on this relay", watchers)
	case t.IsKept():
		return errors.New("the raft table has other entries, which the file would overwrite; " + OverwriteAdvice(t.RaftTable))
	default:
		return nil
	}
}

// OverwriteAdvice says what to do if a file that is to be published would delete or change entries of its raft table. Its command has
// --only, because --replace alone would also overwrite all other raft tables with this host's files.
func OverwriteAdvice(raftTable string) string {
	return fmt.Sprintf("copy the table's entries into the file and repeat the command; or, to discard them on all relays, first run: "+
		"postraft adopt --apply --only %[1]s --replace --watch %[1]s", raftTable)
}

// AddWatches adds what the published tables need to wanted, and what the operator should know about the other files that programs write.
func (p *Plan) AddWatches(ctx context.Context, postfix postcmd.Postfix, wanted *Wanted) error {
	for _, t := range p.Tables {
		if t.WatchedFor == "" || p.hasNamesakeInRecord(t) {
			continue
		}
		file, err := p.fileToWatch(ctx, postfix, t)
		if err != nil {
			return fmt.Errorf("find the file of %s: %w", t.Name, err)
		}
		p.addWatch(wanted, t, file)
	}
	var unwatched []*Table
	for _, t := range p.Applicable() {
		if t.HasOriginalFile() && !p.willWatch(wanted, t.RaftTable) {
			p.adviseOnWriter(wanted, t)
			unwatched = append(unwatched, t)
		}
	}
	p.explainLaterEdits(wanted, unwatched)
	return nil
}

// hasNamesakeInRecord reports whether Postfix reads the file of a table under a second type too, under which it is already published.
func (p *Plan) hasNamesakeInRecord(t *Table) bool {
	recorded := findTable(p.Tables, p.Record.WatchedFiles[t.WatchedFor])
	return recorded != nil && recorded != t
}

// addWatch publishes one table.
func (p *Plan) addWatch(wanted *Wanted, t *Table, file api.AdoptedFile) {
	wanted.Record.WatchedFiles[file.Table] = t.Name.String()
	wanted.Proxied.Add("proxy_read_maps", observe.RaftPrefix+file.Table) // With postmap -q, the operator can see what the other relays get.

	setting := observe.AgentSetting{Name: baseline.WatchSetting, Value: adoptedfile.WatchSetting(file)}
	present, isPresent := p.WatchSettingOf(file.Table)
	isWatched := present == setting || p.watchesTextOfCDB(t, file)
	if isWatched && !p.IsToBeWatched(t) {
		return
	}
	wanted.Watches = append(wanted.Watches, file)
	if present != setting {
		wanted.addSetting(setting)
	}
	if present != setting && isPresent {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, present)
	}
	if watchers := p.DescribeOtherWatchers(file.Table); watchers != "" {
		wanted.Warnings = append(wanted.Warnings, watchers+" already, and two files that differ overwrite or block each other; "+
			"unless they are always equal, use --watch on one relay only")
	}
}

// watchesTextOfCDB reports whether the agent's setting names the text of a published cdb table. The agent then reads the database if it
// may, and the text otherwise. Only --watch replaces that setting, because lasting access to a private cdb file can take a further step by
// the operator.
func (p *Plan) watchesTextOfCDB(t *Table, file api.AdoptedFile) bool {
	if t.Name.Type != "cdb" || p.Record.WatchedFiles[file.Table] != t.Name.String() {
		return false
	}
	text := api.AdoptedFile{Table: file.Table, Path: t.Name.Map, Type: file.Type}
	present, _ := p.WatchSettingOf(file.Table)
	return present.Value == adoptedfile.WatchSetting(text)
}

// fileToWatch returns the file that Postfix reads for a published table. For an indexed table that is its database.
func (p *Plan) fileToWatch(ctx context.Context, postfix postcmd.Postfix, t *Table) (api.AdoptedFile, error) {
	file := api.AdoptedFile{Table: t.WatchedFor, Path: t.Name.Map, Type: t.Name.Type, NoUTF8: !p.Settings.UTF8()}
	if dict.IsPattern(t.Name.Type) {
		return file, nil
	}
	file.Type = dict.TypeHash
	if dict.DatabaseSuffix(t.Name.Type) == "" {
		return file, nil
	}

	databaseType, err := postfix.DatabaseType(ctx, t.Name) // Postfix 3.11 can redirect hash and btree to another type.
	if err != nil {
		return api.AdoptedFile{}, err
	}
	database := dict.Name{Type: databaseType, Map: t.Name.Map}
	if dbfile.IsAliases(ctx, postfix, database) {
		file.Type = dict.TypeAliases
	}
	file.Database = database.String()
	file.Path = dbfile.FileOf(file.Database)
	return file, nil
}

// DescribeOtherWatchers returns a clause that names the other nodes which watch a file for a raft table, or "" if there are none.
func (p *Plan) DescribeOtherWatchers(raftTable string) string {
	nodes := p.Observed.Agent.OtherWatchers(raftTable)
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf("%s watches the file of the raft table %s", strings.Join(nodes, " and "), raftTable)
}

// UnwatchedOriginals returns the files that the wanted configuration has migrated, now or earlier, and that this agent does not watch. Their
// changes no longer reach Postfix.
func (p *Plan) UnwatchedOriginals(wanted *Wanted) []api.AdoptedFile {
	var files []api.AdoptedFile
	for _, t := range p.Applicable() {
		if t.HasOriginalFile() {
			files = append(files, t.Original())
		}
	}
	isUsed := wanted.Record.UsedTables()
	for _, original := range p.TrackedOriginals() {
		if isUsed[original.Table] {
			files = append(files, original.AdoptedFile)
		}
	}
	return slices.DeleteFunc(files, func(file api.AdoptedFile) bool { return p.willWatch(wanted, file.Table) })
}

// willWatch reports whether this relay's agent watches a file for a raft table after this run.
func (p *Plan) willWatch(wanted *Wanted, raftTable string) bool {
	return wanted.Record.WatchedFiles[raftTable] != "" || p.IsWatchedHere(raftTable)
}

// retireSettingsOfRestored marks the agent's settings for mirrors and aliases as obsolete where Postfix reads the original again.
func (b *builder) retireSettingsOfRestored() {
	for _, m := range b.plan.ObsoleteMirrors() {
		b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, baseline.PossibleMirrorSettings(m.Table, m.Target)...)
	}
	for _, raftTable := range b.plan.NewlyWatchedTables {
		name := b.plan.Record.WatchedFiles[raftTable]
		if b.plan.Observed.Record.Aliases[name] == raftTable {
			b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, AliasSetting(api.Alias{Name: name, Table: raftTable}))
		}
	}
}

// IsNewlyWatched reports whether this run makes the agent watch the file of a raft table.
func (p *Plan) IsNewlyWatched(raftTable string) bool {
	return slices.Contains(p.NewlyWatchedTables, raftTable)
}
