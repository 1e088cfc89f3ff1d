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
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/sourcesync"
)

// This file plans the sources of the raft tables that come from SQL and LDAP tables. A source is a setting that makes the agent
// synchronize a raft table from the server. It names the duplicate, which is the agent's own version of Postfix's file:
//
//	original   mysql:/etc/postfix/virtual.cf
//	setting    source = virtual=mysql:/etc/postfix/virtual.cf.postraft
//
// The duplicate has the server's password. Nobody would think of it when a password is rotated or a host is handed on, so reverting
// the migration removes both the setting and the file. There are two exceptions: another Postfix instance may still need the file, and
// it may have the only password that works.

// A Duplicate is the agent's own version of Postfix's file for an SQL or LDAP table. It contains the server's password.
type Duplicate struct {
	RaftTable string
	Name      dict.Name // the type and the path of the file
}

// setting returns the agent's setting that makes the file the source of its raft table.
func (file Duplicate) setting() observe.AgentSetting {
	return observe.AgentSetting{Name: "source", Value: file.RaftTable + "=" + file.Name.String()}
}

// Source returns the source that reads the file.
func (file Duplicate) Source() source.Source {
	from, _ := source.Parse(file.Name.String()) // findDuplicate has checked the name.
	return from
}

// selectsSameEntriesAs reports whether the file has the same query as a source of the cluster, now or once it has got the edits of its
// original. The agents may have followed those by themselves. An unreadable file does not.
func (file Duplicate) selectsSameEntriesAs(state api.SourceState) bool {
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

// mayBeDuplicateOf reports whether the file may be the duplicate of an original table, as the main.cf of another instance spells that. Its
// parameters are not known here, so for a name such as mysql:$sql/alias.cf only the base name is compared.
func (file Duplicate) mayBeDuplicateOf(original string) bool {
	name := original + source.CopySuffix
	if strings.Contains(original, "$") {
		return strings.HasSuffix(name, filepath.Base(file.Name.Map))
	}
	return strings.HasSuffix(name, file.Name.String()) // The original may have "proxy:" in front.
}

// ActiveDuplicates returns the duplicates of the tables that the instance should use now.
func (p *Plan) ActiveDuplicates() []Duplicate {
	return p.duplicates(p.Record.ActiveReplacements(), p.RecordedAliases())
}

// duplicates returns the duplicates for the original tables of some replacements and aliases, each once.
func (p *Plan) duplicates(replacements []adopted.Replacement, aliases []api.Alias) []Duplicate {
	var files []Duplicate
	add := func(original, raftTable string) {
		file, isFound := p.findDuplicate(original, raftTable)
		if isFound && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	for _, alias := range aliases {
		add(alias.Name, alias.Table)
	}
	for _, replacement := range replacements {
		add(p.OriginalOf(replacement), replacement.RaftTable)
	}
	return files
}

// findDuplicate returns the duplicate of an original table, which is given as type:path. A file that is lost counts as long as the
// agent's settings name it.
func (p *Plan) findDuplicate(original, raftTable string) (file Duplicate, isFound bool) {
	name, err := dict.ParseName(original + source.CopySuffix)
	if err != nil || !load.IsServerTable(name) {
		return Duplicate{}, false
	}
	file = Duplicate{RaftTable: raftTable, Name: name}
	if _, err := os.Stat(name.Map); err == nil || slices.Contains(p.recoveredSources, raftTable) {
		return file, true
	}
	return file, p.IsInSettingsFile(file.setting()) || p.Observed.FileHas(p.Observed.Agent.ConfigFile, file.setting())
}

// addSources asks for the sources that synchronize raft tables from their servers, and says how soon they do.
func (b *builder) addSources(tables []*Table) {
	var delays []string
	for _, t := range tables {
		if !t.NeedsSource() {
			continue
		}
		file := Duplicate{RaftTable: t.RaftTable, Name: dict.Name{Type: t.Name.Type, Map: t.Source.File}}
		b.wanted.addSetting(file.setting())
		delay := sourcesync.IntervalFor(t.Source.ReadTime) + t.Source.ReadTime.Round(time.Second)
		delays = append(delays, fmt.Sprintf("%s for %s", dict.FormatDuration(delay), t.RaftTable))
	}
	if len(delays) == 0 {
		return
	}
	b.wanted.Notes = append(b.wanted.Notes,
		"one relay reads a source for all; migrating more relays gives failover",
		"a change in the database reaches the raft table with the next sync; "+
			"unless source_interval is set, that takes up to about "+strings.Join(delays, ", "))
}

// NeedsSource reports whether this relay's agent is to synchronize the raft table from the table's server.
func (t *Table) NeedsSource() bool {
	return t.RaftTable != "" && t.IsOnServer() && t.OtherSource == ""
}

// ObsoleteDuplicates returns the duplicates that a revert leaves unused, and that no other migrated instance of this host needs.
func (p *Plan) ObsoleteDuplicates() []Duplicate {
	files := p.duplicates(p.Record.Replacements, p.Revert.aliases)
	for _, dir := range adopted.Store(p.Observed.AgentDataDir()).Instances() {
		record, err := adopted.ReadRecord(dir)
		if dir == p.Settings.Dir() || err != nil {
			continue
		}
		for _, replacement := range record.ActiveReplacements() {
			files = slices.DeleteFunc(files, func(file Duplicate) bool {
				return file.mayBeDuplicateOf(replacement.Original)
			})
		}
	}
	return files
}

// addObsoleteSources removes the settings for the ObsoleteDuplicates, and tells the operator what becomes of each file.
func (p *Plan) addObsoleteSources(wanted *Wanted) {
	for _, file := range p.ObsoleteDuplicates() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, file.setting())
		if p.HasOnlyWorkingLogin(file) {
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

// hasDuplicate reports whether the agent has a duplicate of a table's file.
func hasDuplicate(t *Table) bool {
	_, err := os.Stat(t.Name.Map + source.CopySuffix)
	return load.IsServerTable(t.Name) && err == nil
}

// HasOnlyWorkingLogin reports whether the original of a duplicate has failed its verification in a revert. The duplicate may
// then have the only valid password, and is not deleted.
func (p *Plan) HasOnlyWorkingLogin(file Duplicate) bool {
	for _, t := range p.Tables {
		if t.Name.Map+source.CopySuffix == file.Name.Map {
			return !t.Check.Equal()
		}
	}
	// The original is not in the plan, because an interrupted run has already switched Postfix to it. Whether it passed its verification
	// then is unknown. An operator who repeats the command with --force probably needed that for a failure, so the file is kept.
	return p.Options.Force
}
