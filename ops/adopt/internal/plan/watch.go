package plan

// The original of a raft table is the file that it has replaced. If a program keeps writing that file (generated.go), one agent must
// watch it, which imports each of its changes. This file gives the agent that setting for the tables that --watch names:
//
//	--watch lists   becomes   watch_file = lists=/var/lib/mailman3/data/postfix_lmtp
//
// A watch has three stages. It is planned while it is in the Wanted configuration of this run, configured once the agent's file has the
// setting, and reported once the agent has told the cluster.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/postfix/dbfile"
)

const watchSetting = "watch_file"

// Original describes the text of a loaded table, or its database if there is no text. It leaves the digest of the content empty.
func (t *Table) Original() api.AdoptedFile {
	file := api.AdoptedFile{Table: t.RaftTable, Path: t.Name.Map, Type: t.Source.Type, NoUTF8: t.Source.NoUTF8}
	if t.Source.Aliases {
		file.Type = dict.TypeAliases
	}
	if _, err := os.Stat(t.Name.Map); err != nil {
		file.Path = t.Source.File
		file.Database = t.Name.String()
	}
	return file
}

// HasOriginalFile reports whether a table was loaded from a file.
func (t *Table) HasOriginalFile() bool {
	return t.Source != nil && t.Source.Kind != load.SourceServer
}

// AddWatches adds the settings for Options.Watch to wanted, and what the operator should know about the files that others write.
func (p *Plan) AddWatches(wanted *Wanted) error {
	for _, word := range p.Options.Watch {
		file, err := p.fileToWatch(word)
		if err != nil {
			return err
		}
		if watchers := p.DescribeOtherWatchers(file.Table); watchers != "" {
			wanted.Warnings = append(wanted.Warnings, watchers+" already, and two files that differ overwrite or block each other; "+
				"unless they are always equal, use --watch on one relay only")
		}
		if !p.willWatch(wanted, file.Table) {
			wanted.Watches = append(wanted.Watches, file)
			wanted.addSetting(observe.AgentSetting{Name: watchSetting, Value: adopted.WatchSetting(file)})
		}
	}
	for _, t := range p.Applicable() {
		if t.HasOriginalFile() && !p.willWatch(wanted, t.RaftTable) {
			p.adviseOnWriter(wanted, t)
		}
	}
	return nil
}

// IsToBeWatched reports whether this run is asked to make the agent watch the file of a table.
func (p *Plan) IsToBeWatched(t *Table) bool {
	return p.Options.Apply && slices.ContainsFunc(p.Options.Watch, t.isNamedBy)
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
	for _, original := range p.trackedOriginals() {
		if wanted.Record.UsesTable(original.Table) {
			files = append(files, original.AdoptedFile)
		}
	}
	return slices.DeleteFunc(files, func(file api.AdoptedFile) bool { return p.willWatch(wanted, file.Table) })
}

// willWatch reports whether this relay's agent watches the original of a raft table after this run.
func (p *Plan) willWatch(wanted *Wanted, raftTable string) bool {
	isPlanned := slices.ContainsFunc(wanted.Watches, func(file api.AdoptedFile) bool { return file.Table == raftTable })
	return isPlanned || p.IsWatchedHere(raftTable)
}

// IsWatchedHere reports whether this relay's agent watches the original of a raft table before this run.
func (p *Plan) IsWatchedHere(raftTable string) bool {
	agent := p.Observed.Agent
	_, isConfigured := p.watchSettingOf(raftTable)
	isReported := slices.Contains(agent.Watchers[raftTable], agent.Status.Name) // The operator may have set it in postraft.cf.
	return isConfigured || isReported
}

// watchSettingOf returns the setting with which an earlier migration has made the agent watch the original of a raft table.
func (p *Plan) watchSettingOf(raftTable string) (setting observe.AgentSetting, exists bool) {
	for _, value := range cfedit.ParseMain(p.Observed.Files[p.Observed.Agent.AdoptFile]).Members(watchSetting) {
		table, _, _ := strings.Cut(dict.Unbrace(value), "=")
		if strings.TrimPrefix(table, dict.TypeAliases+":") == raftTable {
			return observe.AgentSetting{Name: watchSetting, Value: value}, true
		}
	}
	return observe.AgentSetting{}, false
}

// fileToWatch returns the original that one word of Options.Watch names. Its table may have been migrated earlier.
func (p *Plan) fileToWatch(word string) (api.AdoptedFile, error) {
	if i := slices.IndexFunc(p.Tables, func(t *Table) bool { return t.isNamedBy(word) && t.MigratedTo == "" }); i >= 0 {
		file, err := p.watchableFile(p.Tables[i])
		if err != nil {
			return api.AdoptedFile{}, api.Errorf(api.Usage, "--watch %s: %v", word, err)
		}
		return file, nil
	}
	for _, original := range p.trackedOriginals() {
		if p.namesMigrated(word, original.Table) {
			return original.AdoptedFile, nil
		}
	}
	return api.AdoptedFile{}, api.Errorf(api.Usage, "--watch %s: no table that is migrated from a file has this name", word)
}

// watchableFile returns the file from which the agent can import the same entries that Postfix has, or says why there is none.
func (p *Plan) watchableFile(t *Table) (api.AdoptedFile, error) {
	switch {
	case t.RaftTable == "":
		return api.AdoptedFile{}, fmt.Errorf("it is not migrated: %s", t.StaysBecause)
	case !t.HasOriginalFile():
		return api.AdoptedFile{}, errors.New("its entries do not come from a file")
	case t.IsKept():
		if watchers := p.DescribeOtherWatchers(t.RaftTable); watchers != "" {
			return api.AdoptedFile{}, fmt.Errorf("%s, whose entries this file would overwrite; omit --watch on this relay", watchers)
		}
		return api.AdoptedFile{}, errors.New("the raft table has other entries, which the file would overwrite")
	}

	// Unlike postmap(1), the agent refuses a text with invalid or repeated lines.
	file := t.Original()
	if t.Source.Kind == load.SourceText && len(t.Source.Warnings) == 0 {
		return file, nil
	}
	if dict.DatabaseSuffix(t.Name.Type) == "" {
		return api.AdoptedFile{}, errors.New("the agent would refuse the lines that Postfix ignores in it")
	}
	file.Database = t.Name.String()
	file.Path = dbfile.FileOf(file.Database)
	return file, nil
}

// addObsoleteWatches ends the watching of the files that Postfix reads again after a revert.
func (p *Plan) addObsoleteWatches(wanted *Wanted) {
	for _, t := range p.Tables {
		if setting, exists := p.watchSettingOf(t.RaftTable); exists {
			wanted.ObsoleteSettings = append(wanted.ObsoleteSettings, setting)
			wanted.Notes = append(wanted.Notes, fmt.Sprintf("the agent no longer needs %s = %s, which --apply removes", setting.Name, setting.Value))
			p.warnOfOtherUsers(wanted, t)
		}
	}
}

// warnOfOtherUsers warns if other relays use a raft table whose file nobody watches after a revert.
func (p *Plan) warnOfOtherUsers(wanted *Wanted, t *Table) {
	agent := p.Observed.Agent
	users := agent.OtherUsers[t.RaftTable]
	var use string
	switch {
	case agent.Err != nil:
		use = "may still be used by other relays" // Only the agent knows them.
	case len(users) > 0 && len(agent.OtherWatchers(t.RaftTable)) == 0:
		use = "is still used by " + strings.Join(users, " and ")
	default:
		return
	}
	wanted.Warnings = append(wanted.Warnings, fmt.Sprintf("the raft table %s no longer gets the changes of %s, but %s, "+
		"where mail for new entries will be rejected; revert there too, or keep a current copy of the file there, and add it with --watch",
		t.RaftTable, t.Name, use))
}
