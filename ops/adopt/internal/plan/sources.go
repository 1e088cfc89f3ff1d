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

// An SQL or LDAP table becomes a raft table with a source, which is a setting that makes the agent synchronize it from the server:
//
//	source = virtual=mysql:/etc/postfix/virtual.cf.postraft
//
// The source file is a copy of Postfix's own file, with the server's password. Nobody would think of that copy when a password is
// rotated or a host is handed on, so the way back removes both the setting and the file.

// A SourceFile is the copy that the agent has of Postfix's file for an SQL or LDAP table. It contains the server's password.
type SourceFile struct {
	Raft string
	Name dict.Name // the type and the path of the copy
}

func (c SourceFile) setting() observe.AgentSetting {
	return observe.AgentSetting{Name: "source", Value: c.Raft + "=" + c.Name.String()}
}

// defines reports whether the copy selects the same entries as a source of the cluster. An unreadable copy does not.
func (c SourceFile) defines(state api.SourceState) bool {
	from, err := source.Parse(c.Name.String())
	if err != nil || state.Table != c.Raft {
		return false
	}
	differs, err := sourcesync.Table{Table: c.Raft, Source: from}.Differs(state)
	return err == nil && !differs
}

// mayBeCopyOf reports whether the copy may belong to a table of another instance. The parameters of that instance are not expanded, so
// for a name such as mysql:$sql/alias.cf only the name of the file counts.
func (c SourceFile) mayBeCopyOf(original string) bool {
	copyName := original + source.CopySuffix
	if strings.Contains(original, "$") {
		return strings.HasSuffix(copyName, filepath.Base(c.Name.Map))
	}
	return strings.HasSuffix(copyName, c.Name.String())
}

// ActiveSourceFiles returns the copies for the tables that the instance should use now.
func (p *Plan) ActiveSourceFiles() []SourceFile {
	return p.sourceFiles(p.Record.ActiveReplacements(), p.recordedAliases())
}

// sourceFiles returns the existing copies for the original tables of some replacements and aliases.
func (p *Plan) sourceFiles(replacements []adopted.Replacement, aliases []api.Alias) []SourceFile {
	originals := slices.Clone(aliases)
	for _, x := range replacements {
		originals = append(originals, api.Alias{Name: p.originalOf(x), Table: x.RaftTable})
	}
	var copies []SourceFile
	for _, original := range originals {
		name, err := dict.ParseName(original.Name + source.CopySuffix)
		if err != nil || !load.IsServerTable(name) {
			continue
		}
		found := SourceFile{Raft: original.Table, Name: name}
		if _, err := os.Stat(name.Map); err == nil && !slices.Contains(copies, found) {
			copies = append(copies, found)
		}
	}
	return copies
}

// addSources asks for the sources that synchronize raft tables from their servers, and says how soon they do.
func (b *builder) addSources(tables []*Table) {
	var delays []string
	for _, t := range tables {
		if !t.NeedsSource() {
			continue
		}
		copied := SourceFile{Raft: t.RaftTable, Name: dict.Name{Type: t.Name.Type, Map: t.Source.File}}
		b.wanted.addSetting(copied.setting())
		delay := sourcesync.IntervalFor(t.Source.ReadTime) + t.Source.ReadTime.Round(time.Second)
		delays = append(delays, fmt.Sprintf("%s for %s", dict.FormatDuration(delay), t.RaftTable))
	}
	if len(delays) == 0 {
		return
	}
	if !b.plan.Options.Apply {
		b.wanted.Notes = append(b.wanted.Notes,
			"if postraft.cf already has a source line, add these tables to it: only the last one takes effect")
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

// ObsoleteSourceFiles returns the copies that no other migrated instance of this host needs.
func (p *Plan) ObsoleteSourceFiles() []SourceFile {
	copies := p.sourceFiles(p.Record.Replacements, p.WayBack.aliases)
	for _, dir := range adopted.Store(p.Observed.AgentDataDir()).Instances() {
		record, err := adopted.ReadRecord(dir)
		if dir == p.Baseline.Dir() || err != nil {
			continue
		}
		for _, x := range record.ActiveReplacements() {
			copies = slices.DeleteFunc(copies, func(c SourceFile) bool {
				return c.mayBeCopyOf(x.Original)
			})
		}
	}
	return copies
}

// addObsoleteSources takes the sources that read the obsolete copies from the agent.
func (p *Plan) addObsoleteSources(wanted *Wanted) {
	for _, c := range p.ObsoleteSourceFiles() {
		wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, c.setting())
		if !p.Options.Apply {
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("afterwards, remove the source of %s from the agent's settings, and delete %s, "+
				"which has a copy of the server's password", c.Raft, c.Name.Map))
			continue
		}
		wanted.Warnings = append(wanted.Warnings, fmt.Sprintf("%s is deleted, because it has a copy of the server's password; "+
			"if other relays still use the raft table %s, one of them must have its source", c.Name.Map, c.Raft))
	}
}
