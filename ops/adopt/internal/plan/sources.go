package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
)

// This file plans the sources of the raft tables that come from SQL and LDAP tables. A source names the .cf copy:
//
//	original   mysql:/etc/postfix/virtual.cf
//	setting    source = virtual=mysql:/etc/postfix/virtual.cf.postraft
//
// The .cf copy has the server's password. Nobody would think of it when a password is rotated or a host is handed on, so reverting
// the migration removes both the setting and the file. There are two exceptions: another Postfix instance may still need the file, and
// it may have the only password that works.

// A CFCopy is the agent's own version of Postfix's file for an SQL or LDAP table. It contains the server's password.
type CFCopy struct {
	RaftTable string
	Name      dict.Name // the type and the path of the file
}

// setting returns the agent's setting that makes the file the source of its raft table.
func (file CFCopy) setting() observe.AgentSetting {
	return observe.AgentSetting{Name: "source", Value: file.RaftTable + "=" + file.Name.String()}
}

// Source returns the source that reads the file.
func (file CFCopy) Source() source.Source {
	from, _ := source.Parse(file.Name.String()) // cfCopyFinder has checked the name.
	return from
}

// selectsSameEntriesAs reports whether the file has the same query as a source of the cluster, now or once it has got the edits of its
// original. The agents may have followed those by themselves. An unreadable file does not.
func (file CFCopy) selectsSameEntriesAs(state api.SourceState) bool {
	if state.Table != file.RaftTable {
		return false
	}
	versions := []source.Source{file.Source()}
	cfCopy, _ := file.Source().Duplicate()
	if updated, _, err := cfCopy.Update(); err == nil {
		versions = append(versions, updated)
	}
	return slices.ContainsFunc(versions, func(from source.Source) bool {
		differs, err := sourcesync.Table{Table: file.RaftTable, Source: from}.Differs(state)
		return err == nil && !differs
	})
}

// mayBeCopyOf reports whether the file may be the .cf copy of an original table, as the main.cf of another instance spells that. Its
// parameters are not known here, so for a name such as mysql:$sql/alias.cf only the base name is compared.
func (file CFCopy) mayBeCopyOf(original string) bool {
	name := original + source.CopySuffix
	if strings.Contains(original, "$") {
		return strings.HasSuffix(name, filepath.Base(file.Name.Map))
	}
	return strings.HasSuffix(name, file.Name.String()) // The original may have "proxy:" in front.
}

// ActiveCFCopies returns the .cf copies of the tables that the instance should use now.
func (p *Plan) ActiveCFCopies() []CFCopy {
	finder := cfCopyFinder{base: &p.Baseline, recoveredSources: p.recoveredSources}
	return finder.findAll(p.Record.ActiveReplacements(), p.RecordedAliases())
}

// A cfCopyFinder finds the .cf copies of original tables.
type cfCopyFinder struct {
	base             *baseline.Baseline
	recoveredSources []string // the raft tables whose .cf copies this run will write; see templatesources.go
}

// findAll returns the .cf copies for the original tables of some replacements and aliases, each once.
func (f cfCopyFinder) findAll(replacements []migration.Replacement, aliases []api.Alias) []CFCopy {
	var files []CFCopy
	add := func(original, raftTable string) {
		file, isFound := f.find(original, raftTable)
		if isFound && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	for _, alias := range aliases {
		add(alias.Name, alias.Table)
	}
	for _, replacement := range replacements {
		add(f.base.ExpandOriginal(replacement), replacement.RaftTable)
	}
	return files
}

// find returns the .cf copy of an original table, which is given as type:path. A file that is lost counts as long as the
// agent's settings name it.
func (f cfCopyFinder) find(original, raftTable string) (file CFCopy, isFound bool) {
	name, err := dict.ParseName(original + source.CopySuffix)
	if err != nil || !load.IsServerTable(name) {
		return CFCopy{}, false
	}
	file = CFCopy{RaftTable: raftTable, Name: name}
	if _, err := os.Stat(name.Map); err == nil || slices.Contains(f.recoveredSources, raftTable) {
		return file, true
	}
	return file, f.base.IsInSettingsFile(file.setting()) || f.base.Observed.FileHas(f.base.Observed.Agent.ConfigFile, file.setting())
}

// addSources asks for the sources that synchronize raft tables from their servers, and says how soon they do.
func (b *builder) addSources(tables []*Table) {
	var delays []string
	for _, t := range tables {
		if !t.NeedsSource() {
			continue
		}
		file := CFCopy{RaftTable: t.RaftTable, Name: dict.Name{Type: t.Name.Type, Map: t.Source.File}}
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

// hasCFCopy reports whether the agent has a copy of a table's .cf file.
func hasCFCopy(t *Table) bool {
	_, err := os.Stat(t.Name.Map + source.CopySuffix)
	return load.IsServerTable(t.Name) && err == nil
}
