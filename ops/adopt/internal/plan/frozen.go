package plan

// A revert writes each raft table into its original file once. That is enough for a table that people maintain, because they edit the file
// from then on. But suppose that a list manager on mx1 fills the raft table "lists", and mx2 is reverted. Nothing updates the file on mx2
// any more, so mx2 rejects the mail for each new list. This file warns of each such table, and names what keeps writing it.

import (
	"fmt"
	"strings"

	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/source/sourcesync"
)

// frozenFileWarnings returns a warning for each original file whose raft table keeps being filled from a watched file or a source.
func (r *Revert) frozenFileWarnings() []string {
	sources := knownSources(r.Observed)
	var warnings []string
	for _, t := range r.Tables {
		staysCurrent := load.IsServerTable(t.Name) || r.IsWatchedHere(t.RaftTable)
		writer := describeWriter(r.Observed.Agent.OtherWatchers(t.RaftTable), sources[t.RaftTable])
		if staysCurrent || writer == "" {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the raft table %s is filled from %s, whose changes will no longer reach %s, "+
			"so this relay may reject the mail for new entries; copy each change to that file from now on", t.RaftTable, writer, t.Name))
	}
	return warnings
}

// describeWriter names what fills a raft table, given the other nodes that watch a file for it, and its source. It returns "" if nothing does.
func describeWriter(watchers []string, source string) string {
	if len(watchers) > 0 {
		return "a watched file on " + strings.Join(watchers, " and ")
	}
	if path, isFile := strings.CutPrefix(source, api.WatchedFilePrefix); isFile {
		return "the watched file " + path + " of another host"
	}
	if source != "" {
		return "the source " + source
	}
	return ""
}

// knownSources returns the source or the watched file of each raft table that has one. It reads the agent's data directory too, because a
// revert must work while the agent is down, and the leader may not report the files of a node that is down.
func knownSources(host *observe.Host) map[string]string {
	sources := map[string]string{}
	if dir := host.AgentDataDir(); dir != "" {
		if stored, err := sourcesync.StoredSources(dir); err == nil { // A failure costs only a warning, and must not prevent the revert.
			sources = stored
		}
	}
	for _, state := range host.Agent.Sources {
		sources[state.Table] = state.Source
	}
	return sources
}
