package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/sourcesync"
)

// This file plans the sources of the raft tables that come from SQL and LDAP tables. A source is a setting that makes the agent
// synchronize a raft table from the server. It names a source file, which is the agent's copy of Postfix's original file:
//
//	original   mysql:/etc/postfix/virtual.cf
//	setting    source = virtual=mysql:/etc/postfix/virtual.cf.postraft
//
// The source file has the server's password. Nobody would think of it when a password is rotated or a host is handed on, so reverting
// the migration removes both the setting and the file. There are two exceptions: another Postfix instance may still need the file, and
// it may have the only password that works.

// A SourceFile is the copy that the agent has of Postfix's file for an SQL or LDAP table. It contains the server's password.
type SourceFile struct {
	RaftTable string
	Name      dict.Name // the type and the path of the copy
}

// setting returns the agent's setting that makes the file the source of its raft table.
func (file SourceFile) setting() observe.AgentSetting {
	return observe.AgentSetting{Name: "source", Value: file.RaftTable + "=" + file.Name.String()}
}

// Source returns the source that reads the file.
func (file SourceFile) Source() source.Source {
	from, _ := source.Parse(file.Name.String()) // findSourceFile has checked the name.
	return from
}

// selectsSameEntriesAs reports whether the file has the same query as a source of the cluster, now or once it has got the edits of its
// original. The agents may have followed those by themselves. An unreadable file does not.
func (file SourceFile) selectsSameEntriesAs(state api.SourceState) bool {
	if state.Table != file.RaftTable {
		return false
	}
	versions := []source.Source{file.Source()}
	duplicate, _ := file.Source().Duplicate()
	if updated, _, err := duplicate.Update(); err == nil {
		versions = append(versions, updated)
	}
	return slices.ContainsFunc(versions, func(from source.Source) bool {
		differs, err := sourcesync.Table{Table: file.RaftTable, Source: from}.Differs(state)
		return err == nil && !differs
	})
}

// mayBeCopyOf reports whether the file may be the copy of an original table, as the main.cf of another instance spells that. Its
// parameters are not known here, so for a name such as mysql:$sql/alias.cf only the base name is compared.
func (file SourceFile) mayBeCopyOf(original string) bool {
	copyName := original + source.CopySuffix
	if strings.Contains(original, "$") {
		return strings.HasSuffix(copyName, filepath.Base(file.Name.Map))
	}
	return strings.HasSuffix(copyName, file.Name.String()) // The original may have "proxy:" in front.
}

// ActiveSourceFiles returns the source files of the tables that the instance should use now.
func (p *Plan) ActiveSourceFiles() []SourceFile {
	return p.sourceFiles(p.Record.ActiveReplacements(), p.recordedAliases())
}

// sourceFiles returns the source files for the original tables of some replacements and aliases, each once.
func (p *Plan) sourceFiles(replacements []adopted.Replacement, aliases []api.Alias) []SourceFile {
	var files []SourceFile
	add := func(original, raftTable string) {
		file, isFound := p.findSourceFile(original, raftTable)
		if isFound && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	for _, alias := range aliases {
		add(alias.Name, alias.Table)
	}
	for _, replacement := range replacements {
		add(p.originalOf(replacement), replacement.RaftTable)
	}
	return files
}

// findSourceFile returns the source file of an original table, which is given as type:path. A file that is lost counts as long as the
// agent's settings name it.
func (p *Plan) findSourceFile(original, raftTable string) (file SourceFile, isFound bool) {
	name, err := dict.ParseName(original + source.CopySuffix)
	if err != nil || !load.IsServerTable(name) {
		return SourceFile{}, false
	}
	file = SourceFile{RaftTable: raftTable, Name: name}
	_, err = os.Stat(name.Map)
	return file, err == nil || p.isInSettingsFile(file.setting()) || p.Observed.FileHas(p.Observed.Agent.ConfigFile, file.setting())
}

// addSources asks for the sources that synchronize raft tables from their servers, and says how soon they do.
func (b *builder) addSources(tables []*Table) {
	var delays []string
	for _, t := range tables {
		if !t.NeedsSource() {
			continue
		}
		copied := SourceFile{RaftTable: t.RaftTable, Name: dict.Name{Type: t.Name.Type, Map: t.Source.File}}
		b.wanted.addSetting(copied.setting())
		delay := sourcesync.IntervalFor(t.Source.ReadTime) + t.Source.ReadTime.Round(time.Second)
		delays = append(delays, fmt.Sprintf("%s for %s", dict.FormatDuration(delay), t.RaftTable))
	}
	if len(delays) == 0 {
		return
	}
	b.wanted.Notes = append(b.wanted.Notes,
		"one relay with this source is enough; defining it on more relays gives failover",
		"a change on the server reaches Postfix with the next sync, and mail for a new address is rejected until then; "+
			"unless source_interval is set, that takes up to about "+strings.Join(delays, ", "))
}

// NeedsSource reports whether this relay's agent is to synchronize the raft table from the table's server.
func (t *Table) NeedsSource() bool {
	return t.RaftTable != "" && t.IsOnServer() && t.OtherSource == ""
}

// ObsoleteSourceFiles returns the source files that a revert leaves unused, and that no other migrated instance of this host needs.
func (p *Plan) ObsoleteSourceFiles() []SourceFile {
	files := p.sourceFiles(p.Record.Replacements, p.Revert.aliases)
	for _, dir := range adopted.Store(p.Observed.AgentDataDir()).Instances() {
		record, err := adopted.ReadRecord(dir)
		if dir == p.Baseline.Dir() || err != nil {
			continue
		}
		for _, replacement := range record.ActiveReplacements() {
			files = slices.DeleteFunc(files, func(file SourceFile) bool {
				return file.mayBeCopyOf(replacement.Original)
			})
		}
	}
	return files
}

// addObsoleteSources removes the settings for the ObsoleteSourceFiles, and tells the operator what becomes of each file.
func (p *Plan) addObsoleteSources(wanted *Wanted) {
	for _, file := range p.ObsoleteSourceFiles() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, file.setting())
		if p.IsOnlyWorkingCopy(file) {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("%s is kept, because it may have the only working settings; "+
				"it has a password, so delete it once the original works", file.Name.Map))
			continue
		}
		if !p.Options.Apply {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, and delete %s, "+
				"which has a copy of the server's password", file.RaftTable, file.Name.Map))
			continue
		}
		wanted.Warnings = append(wanted.Warnings, fmt.Sprintf("%s is deleted, because it has a copy of the server's password; "+
			"if other relays still use the raft table %s, one of them must have its source", file.Name.Map, file.RaftTable))
	}
}

// hasSourceFile reports whether the agent has a copy of a table's file.
func hasSourceFile(t *Table) bool {
	_, err := os.Stat(t.Name.Map + source.CopySuffix)
	return load.IsServerTable(t.Name) && err == nil
}

// IsOnlyWorkingCopy reports whether the original of a source file has failed its verification in a revert. The source file may
// then have the only valid password, and is not deleted.
func (p *Plan) IsOnlyWorkingCopy(file SourceFile) bool {
	for _, t := range p.Tables {
		if t.Name.Map+source.CopySuffix == file.Name.Map {
			return !t.Check.Equal()
		}
	}
	// The original is not in the plan, because an interrupted run has already switched Postfix to it. Whether it passed its verification
	// then is unknown. An operator who repeats the command with --force probably needed that for a failure, so the file is kept.
	return p.Options.Force
}
